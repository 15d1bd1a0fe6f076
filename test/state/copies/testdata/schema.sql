CREATE TABLE customers (id int PRIMARY KEY, email text NOT NULL UNIQUE, region text, ends date);
CREATE TABLE orders (id int PRIMARY KEY, customer int, amount numeric, note text);
ALTER TABLE orders ALTER note SET STORAGE EXTERNAL;
CREATE PUBLICATION shop FOR TABLE customers, orders;

CREATE TABLE customers_copy (LIKE customers INCLUDING ALL);
CREATE TABLE orders_copy (id int PRIMARY KEY, customer int, amount numeric(12,2), note text);
CREATE TABLE totals_copy (region text UNIQUE NULLS NOT DISTINCT, orders bigint, amount numeric);

CREATE SEQUENCE emails;
CREATE FUNCTION draw(n int) RETURNS int LANGUAGE sql AS 'SELECT floor(random() * n)::int';

-- Ordinary traffic. Every fourth note is large enough to be left out of updates in the log.
CREATE PROCEDURE traffic(rounds int) LANGUAGE plpgsql AS $$
DECLARE
  buyer int;
  old_order int;
BEGIN
  FOR i IN 1..rounds LOOP
    buyer := draw(25);
    old_order := draw(80);
    INSERT INTO customers (id, email, region, ends)
      VALUES (buyer, 'c' || nextval('emails'), (ARRAY['north', 'south', 'é', '', NULL])[1 + draw(5)],
        date '2026-01-01' + draw(400))
      ON CONFLICT (id) DO UPDATE SET region = excluded.region;
    INSERT INTO orders (id, customer, amount, note)
      VALUES (draw(80), buyer, round(draw(10000) / 100.0, 2), repeat(md5(random()::text), 1 + draw(4) / 3 * 70))
      ON CONFLICT (id) DO UPDATE SET customer = excluded.customer, amount = excluded.amount;
    DELETE FROM orders WHERE id = old_order AND i % 2 = 0;
    DELETE FROM customers WHERE id = old_order;
  END LOOP;
END $$;
