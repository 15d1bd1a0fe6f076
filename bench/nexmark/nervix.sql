-- SPDX-License-Identifier: Apache-2.0
-- The queries. A line "-- qN" starts each; the statements before the first are shared.

CREATE TABLE person (id BIGINT, name VARCHAR, city VARCHAR, state VARCHAR, date_time TIMESTAMP,
  WATERMARK FOR date_time AS date_time - INTERVAL '4' SECOND)
FROM FILE 'people.ndjson' DECODE JSON;
CREATE TABLE auction (id BIGINT, item_name VARCHAR, description VARCHAR, initial_bid BIGINT, reserve BIGINT,
  date_time TIMESTAMP, expires TIMESTAMP, seller BIGINT, category BIGINT, extra VARCHAR,
  WATERMARK FOR date_time AS date_time - INTERVAL '4' SECOND)
FROM FILE 'auctions.ndjson' DECODE JSON;
CREATE TABLE bid (auction BIGINT, bidder BIGINT, price BIGINT, channel VARCHAR, url VARCHAR, date_time TIMESTAMP, extra VARCHAR,
  WATERMARK FOR date_time AS date_time - INTERVAL '4' SECOND)
FROM FILE 'bids.ndjson' DECODE JSON;
CREATE TABLE arrival (bidder BIGINT, arrived TIMESTAMP AS now(), WATERMARK FOR arrived AS arrived)
FROM FILE 'bids.ndjson' DECODE JSON;

CREATE RESOURCE side_input;
UPLOAD RESOURCE side_input VERSION 'side';
CREATE SCHEMA entry (id I64, label STRING);
CREATE WIRE JSON SCHEMA entry_json MODE STRICT (id INTEGER, label STRING);
CREATE CODEC entry_codec FROM WIRE JSON SCHEMA entry_json TO SCHEMA entry;
CREATE HASH MAP side KEY id FROM RESOURCE side_input VERSION LATEST PATH 'labels.ndjson' DECODE USING entry_codec;

-- q0
SELECT auction, bidder, price, date_time, extra FROM bid;

-- q1
SELECT auction, bidder, 0.908 * price AS price, date_time, extra FROM bid;

-- q2
SELECT auction, price FROM bid WHERE auction % 123 = 0;

-- q3
SELECT name, city, state, a.id FROM auction a JOIN person p ON a.seller = p.id
WHERE category = 10 AND state IN ('OR', 'ID', 'CA');

-- q4
SELECT category, avg(CAST(winning AS DOUBLE)) AS mean FROM (
  SELECT category, max(price) AS winning
  FROM auction a JOIN bid b ON a.id = b.auction AND b.date_time BETWEEN a.date_time AND a.expires
  GROUP BY a.id, category)
GROUP BY category;

-- q5
SELECT auction, bids, window_end FROM (
  SELECT auction, count(*) AS bids, window_start, window_end
  FROM HOP(bid, date_time, INTERVAL '2' SECOND, INTERVAL '10' SECOND)
  GROUP BY auction, window_start, window_end)
QUALIFY rank() OVER (PARTITION BY window_end ORDER BY bids DESC) = 1;

-- q6
SELECT seller, id, avg(winning) OVER (PARTITION BY seller ORDER BY expires, id ROWS BETWEEN 9 PRECEDING AND CURRENT ROW) AS mean
FROM (
  SELECT a.id, seller, expires, max(price) AS winning
  FROM auction a JOIN bid b ON a.id = b.auction AND b.date_time BETWEEN a.date_time AND a.expires
  GROUP BY ALL);

-- q7
SELECT auction, bidder, price, date_time, extra FROM TUMBLE(bid, date_time, INTERVAL '10' SECOND)
QUALIFY rank() OVER (PARTITION BY window_end ORDER BY price DESC) = 1;

-- q8
SELECT p.id, p.name, p.window_start AS start_time
FROM (
  SELECT id, name, window_start, window_end
  FROM TABLE(TUMBLE(TABLE person, DESCRIPTOR(date_time), INTERVAL '10' SECOND))) p
JOIN (
  SELECT seller, window_start, window_end
  FROM TABLE(TUMBLE(TABLE auction, DESCRIPTOR(date_time), INTERVAL '10' SECOND))
  GROUP BY seller, window_start, window_end) a
ON p.id = a.seller AND p.window_start = a.window_start AND p.window_end = a.window_end;

-- q9
SELECT id, item_name, seller, category, bidder, price, bid_time FROM (
  SELECT id, item_name, seller, category, bidder, price, b.date_time AS bid_time,
    row_number() OVER (PARTITION BY id ORDER BY price DESC, b.date_time, bidder) AS n
  FROM auction a JOIN bid b ON a.id = b.auction AND b.date_time BETWEEN a.date_time AND a.expires)
WHERE n = 1;

-- q10
SELECT auction, bidder, price, date_time, extra, strftime(date_time, '%Y-%m-%d') AS dt, strftime(date_time, '%H-%M') AS hm
FROM bid;

-- q11
SELECT bidder, count(*) AS bid_count, window_start AS start_time, window_end AS end_time
FROM SESSION(bid PARTITION BY bidder, date_time, INTERVAL '10' SECOND) GROUP BY ALL;

-- q12
SELECT bidder, count(*) AS bid_count, window_start AS start_time, window_end AS end_time
FROM TUMBLE(arrival, arrived, INTERVAL '10' SECOND) GROUP BY ALL;

-- q13
SELECT auction, bidder, price, date_time, label FROM bid JOIN side ON auction % 10000 = id;

-- q14
SELECT auction, bidder, euros AS price,
  CASE WHEN hour(date_time) IN (7, 19) THEN 'other' WHEN hour(date_time) BETWEEN 8 AND 18 THEN 'day' ELSE 'night' END
    AS time_of_day,
  date_time, extra, length(extra) - length(replace(extra, 'c', '')) AS c_count
FROM (SELECT *, 0.908 * price AS euros FROM bid) WHERE euros > 1000000 AND euros < 50000000;

-- q15
SELECT CAST(date_time AS DATE) AS dt,
  count(*) AS bids, count(*) FILTER (WHERE price < 10000) AS low_bids,
  count(*) FILTER (WHERE price BETWEEN 10000 AND 999999) AS middle_bids,
  count(*) FILTER (WHERE price >= 1000000) AS high_bids,
  count(DISTINCT bidder) AS bidders, count(DISTINCT bidder) FILTER (WHERE price < 10000) AS low_bidders,
  count(DISTINCT bidder) FILTER (WHERE price BETWEEN 10000 AND 999999) AS middle_bidders,
  count(DISTINCT bidder) FILTER (WHERE price >= 1000000) AS high_bidders,
  count(DISTINCT auction) AS auctions, count(DISTINCT auction) FILTER (WHERE price < 10000) AS low_auctions,
  count(DISTINCT auction) FILTER (WHERE price BETWEEN 10000 AND 999999) AS middle_auctions,
  count(DISTINCT auction) FILTER (WHERE price >= 1000000) AS high_auctions
FROM bid GROUP BY CAST(date_time AS DATE);

-- q16
SELECT channel, CAST(date_time AS DATE) AS dt, max(date_time) AS latest,
  count(*) AS bids, count(*) FILTER (WHERE price < 10000) AS low_bids,
  count(*) FILTER (WHERE price BETWEEN 10000 AND 999999) AS middle_bids,
  count(*) FILTER (WHERE price >= 1000000) AS high_bids,
  count(DISTINCT bidder) AS bidders, count(DISTINCT bidder) FILTER (WHERE price < 10000) AS low_bidders,
  count(DISTINCT bidder) FILTER (WHERE price BETWEEN 10000 AND 999999) AS middle_bidders,
  count(DISTINCT bidder) FILTER (WHERE price >= 1000000) AS high_bidders,
  count(DISTINCT auction) AS auctions, count(DISTINCT auction) FILTER (WHERE price < 10000) AS low_auctions,
  count(DISTINCT auction) FILTER (WHERE price BETWEEN 10000 AND 999999) AS middle_auctions,
  count(DISTINCT auction) FILTER (WHERE price >= 1000000) AS high_auctions
FROM bid GROUP BY channel, CAST(date_time AS DATE);

-- q17
SELECT auction, CAST(date_time AS DATE) AS dt,
  count(*) AS bids, count(*) FILTER (WHERE price < 10000) AS low_bids,
  count(*) FILTER (WHERE price BETWEEN 10000 AND 999999) AS middle_bids,
  count(*) FILTER (WHERE price >= 1000000) AS high_bids,
  min(price) AS lowest, max(price) AS highest, avg(CAST(price AS DOUBLE)) AS mean, sum(price) AS total
FROM bid GROUP BY auction, CAST(date_time AS DATE);

-- q18
SELECT * FROM bid QUALIFY row_number() OVER (PARTITION BY bidder, auction ORDER BY date_time DESC, extra) = 1;

-- q19
SELECT * FROM (SELECT *, row_number() OVER (PARTITION BY auction ORDER BY price DESC, extra) AS n FROM bid) WHERE n <= 10;

-- q20
SELECT b.*, item_name, description, initial_bid, reserve, a.date_time AS opened, expires, seller, category,
  a.extra AS auction_extra
FROM bid b JOIN auction a ON b.auction = a.id WHERE category = 10;

-- q21
SELECT auction, bidder, price, channel,
  CASE lower(channel) WHEN 'apple' THEN '0' WHEN 'google' THEN '1' WHEN 'facebook' THEN '2' WHEN 'baidu' THEN '3'
    ELSE regexp_extract(url, '&channel_id=([^&]*)', 1) END AS channel_id
FROM bid WHERE channel_id <> '';

-- q22
SELECT auction, bidder, price, channel,
  split_part(url, '/', 4) AS dir1, split_part(url, '/', 5) AS dir2, split_part(url, '/', 6) AS dir3
FROM bid;
