-- SPDX-License-Identifier: Apache-2.0
CREATE DOMAIN shop;
USE shop;
CREATE CLIENT k TYPE KAFKA CONFIG {'bootstrap.servers' = 'kafka:9092'};
CREATE CLIENT db TYPE POSTGRES CONFIG {'addr' = 'postgres://postgres@postgres/postgres?sslmode=disable'};
CREATE TABLE orders (customer VARCHAR NOT NULL, amount DECIMAL(12,2))
  FROM KAFKA k TOPIC 'orders' OFFSET BY DOMAIN DECODE JSON;
CREATE VIEW totals AS SELECT customer, COUNT(*) AS orders, SUM(amount) AS total FROM orders GROUP BY customer;
CREATE EMITTER saver FROM totals TO POSTGRES db INSERT TO TABLE 'totals';
START;
