-- SPDX-License-Identifier: Apache-2.0
-- The tables for Flink, and the queries of nervix.sql that it spells differently.
-- Only the timed_ tables generate watermarks. See ../flink/flink.py for the placeholders.

CREATE TABLE person (id BIGINT, name STRING, city STRING, `state` STRING, date_time TIMESTAMP_LTZ(3))
WITH ('connector' = 'filesystem', 'format' = 'json', 'path' = '{input}/people.ndjson');
CREATE TABLE auction (id BIGINT, item_name STRING, description STRING, initial_bid BIGINT, reserve BIGINT,
  date_time TIMESTAMP_LTZ(3), expires TIMESTAMP_LTZ(3), seller BIGINT, category BIGINT, extra STRING)
WITH ('connector' = 'filesystem', 'format' = 'json', 'path' = '{input}/auctions.ndjson');
CREATE TABLE bid (auction BIGINT, bidder BIGINT, price BIGINT, channel STRING, url STRING,
  date_time TIMESTAMP_LTZ(3), extra STRING)
WITH ('connector' = 'filesystem', 'format' = 'json', 'path' = '{input}/bids.ndjson');
CREATE TABLE timed_person (WATERMARK FOR date_time AS date_time - INTERVAL '4' SECOND) LIKE person;
CREATE TABLE timed_auction (WATERMARK FOR date_time AS date_time - INTERVAL '4' SECOND) LIKE auction;
CREATE TABLE timed_bid (WATERMARK FOR date_time AS date_time - INTERVAL '4' SECOND) LIKE bid;

-- q2
{to_file} SELECT auction, price FROM bid WHERE MOD(auction, 123) = 0;

-- q3
{to_file} SELECT p.name, p.city, p.`state`, a.id FROM auction a JOIN person p ON a.seller = p.id
WHERE a.category = 10 AND p.`state` IN ('OR', 'ID', 'CA');

-- q5
-- A window top-N has no RANK, so the ties need a join.
CREATE VIEW counts AS
  SELECT auction, count(*) AS bids, window_start, window_end
  FROM TABLE(HOP(TABLE timed_bid, DESCRIPTOR(date_time), INTERVAL '2' SECOND, INTERVAL '10' SECOND))
  GROUP BY auction, window_start, window_end;
{to_file} SELECT auction, bids, c.window_end FROM counts c
JOIN (SELECT MAX(bids) AS most, window_start, window_end FROM counts GROUP BY window_start, window_end) m
ON c.window_start = m.window_start AND c.window_end = m.window_end AND bids = most;

-- q7
-- A window top-N has no RANK, so the ties need a join.
CREATE VIEW windowed AS SELECT * FROM TABLE(TUMBLE(TABLE timed_bid, DESCRIPTOR(date_time), INTERVAL '10' SECOND));
{to_file} SELECT auction, bidder, price, date_time, extra FROM windowed b
JOIN (SELECT MAX(price) AS most, window_start, window_end FROM windowed GROUP BY window_start, window_end) m
ON b.window_start = m.window_start AND b.window_end = m.window_end AND price = most;

-- q8
{to_file} SELECT p.id, p.name, p.window_start AS start_time
FROM (
  SELECT id, name, window_start, window_end
  FROM TABLE(TUMBLE(TABLE timed_person, DESCRIPTOR(date_time), INTERVAL '10' SECOND))) p
JOIN (
  SELECT seller, window_start, window_end
  FROM TABLE(TUMBLE(TABLE timed_auction, DESCRIPTOR(date_time), INTERVAL '10' SECOND))
  GROUP BY seller, window_start, window_end) a
ON p.id = a.seller AND p.window_start = a.window_start AND p.window_end = a.window_end;

-- q10
{to_partitions} SELECT auction, bidder, price, date_time, extra,
  DATE_FORMAT(date_time, 'yyyy-MM-dd') AS dt, DATE_FORMAT(date_time, 'HH-mm') AS hm
FROM bid;

-- q11
{to_file} SELECT bidder, COUNT(*) AS bid_count,
  SESSION_START(date_time, INTERVAL '10' SECOND) AS start_time, SESSION_END(date_time, INTERVAL '10' SECOND) AS end_time
FROM timed_bid GROUP BY bidder, SESSION(date_time, INTERVAL '10' SECOND);

-- q12
CREATE VIEW arrival AS SELECT bidder, PROCTIME() AS arrived FROM bid;
{to_file} SELECT bidder, COUNT(*) AS bid_count, window_start AS start_time, window_end AS end_time
FROM TABLE(TUMBLE(TABLE arrival, DESCRIPTOR(arrived), INTERVAL '10' SECOND))
GROUP BY bidder, window_start, window_end;

-- q13
-- The file connector has no lookup join, and a regular join would store every bid.
CREATE TEMPORARY FUNCTION label_of AS 'Jobs$Label';
{to_file} SELECT * FROM (
  SELECT auction, bidder, price, date_time, label_of('side/labels.ndjson', MOD(auction, 10000)) AS label FROM bid)
WHERE label IS NOT NULL;

-- q14
{to_file} SELECT auction, bidder, euros AS price,
  CASE WHEN HOUR(date_time) BETWEEN 8 AND 18 THEN 'day' WHEN HOUR(date_time) NOT BETWEEN 7 AND 19 THEN 'night'
    ELSE 'other' END AS time_of_day,
  date_time, extra, CHAR_LENGTH(extra) - CHAR_LENGTH(REPLACE(extra, 'c', '')) AS c_count
FROM (SELECT *, 0.908 * price AS euros FROM bid) WHERE euros > 1000000 AND euros < 50000000;

-- q18
{to_nothing} SELECT auction, bidder, price, channel, url, date_time, extra
FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY bidder, auction ORDER BY date_time DESC) AS n FROM timed_bid)
WHERE n = 1;

-- q21
{to_file} SELECT * FROM (
  SELECT auction, bidder, price, channel,
    CASE LOWER(channel) WHEN 'apple' THEN '0' WHEN 'google' THEN '1' WHEN 'facebook' THEN '2' WHEN 'baidu' THEN '3'
      ELSE REGEXP_EXTRACT(url, '&channel_id=([^&]*)', 1) END AS channel_id
  FROM bid)
WHERE channel_id IS NOT NULL;

-- q22
{to_file} SELECT auction, bidder, price, channel,
  SPLIT_INDEX(url, '/', 3) AS dir1, SPLIT_INDEX(url, '/', 4) AS dir2, SPLIT_INDEX(url, '/', 5) AS dir3
FROM bid;
