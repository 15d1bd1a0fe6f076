-- SPDX-License-Identifier: Apache-2.0
-- The queries of nervix.sql that DuckDB spells differently, over the tables of generate.sql.

-- q5
SELECT auction, bids, window_end FROM (
  SELECT auction, count(*) AS bids, window_start, window_end
  FROM (SELECT auction, time_bucket(INTERVAL 2 SECONDS, date_time) - to_seconds(2 * i) AS window_start,
    window_start + INTERVAL 10 SECONDS AS window_end FROM bid, range(5) AS r(i))
  GROUP BY auction, window_start, window_end)
QUALIFY rank() OVER (PARTITION BY window_end ORDER BY bids DESC) = 1;

-- q7
SELECT auction, bidder, price, date_time, extra FROM bid
QUALIFY rank() OVER (PARTITION BY time_bucket(INTERVAL 10 SECONDS, date_time) ORDER BY price DESC) = 1;

-- q8
SELECT id, name, time_bucket(INTERVAL 10 SECONDS, date_time) AS start_time FROM person p
WHERE (id, time_bucket(INTERVAL 10 SECONDS, date_time)) IN (
  SELECT (seller, time_bucket(INTERVAL 10 SECONDS, date_time)) FROM auction);

-- q11
WITH gaps AS (
  SELECT bidder, date_time,
    date_time >= lag(date_time) OVER (PARTITION BY bidder ORDER BY date_time) + INTERVAL 10 SECONDS AS opens
  FROM bid),
numbered AS (
  SELECT *, count(*) FILTER (opens) OVER (PARTITION BY bidder ORDER BY date_time) AS session FROM gaps)
SELECT bidder, count(*) AS bid_count, min(date_time) AS start_time, max(date_time) + INTERVAL 10 SECONDS AS end_time
FROM numbered GROUP BY bidder, session;

-- q12
-- The windows depend on the clock, so only each bidder's total is known.
SELECT bidder, count(*) AS bid_count FROM bid GROUP BY bidder;
