-- A view keeps its meaning when a view that it reads gains columns.
CREATE TABLE customers (id int PRIMARY KEY, status text); INSERT INTO customers VALUES (1, 'active')
CREATE TABLE orders (id int PRIMARY KEY, customer int, status text); INSERT INTO orders VALUES (1, 1, 'paid'), (2, 1, 'open')
CREATE VIEW purchases AS SELECT customer FROM orders
CREATE VIEW buyers AS SELECT count(*) AS n FROM (SELECT DISTINCT * FROM purchases) p
CREATE VIEW active AS SELECT count(*) AS n FROM customers c WHERE EXISTS (SELECT 1 FROM purchases p WHERE p.customer = c.id AND status = 'active')
CREATE VIEW matched AS SELECT count(*) AS n FROM purchases NATURAL JOIN (SELECT id AS customer, status FROM customers) c
CREATE VIEW joined AS SELECT DISTINCT status FROM public.purchases JOIN customers ON public.purchases.customer = id
BEGIN; CREATE VIEW everything AS SELECT purchases.* FROM purchases; CREATE OR REPLACE VIEW purchases AS SELECT customer, status FROM orders; SELECT * FROM everything
COMMIT; SELECT * FROM everything
SELECT * FROM buyers, active, matched, joined
INSERT INTO orders VALUES (3, 1, 'late')
SELECT * FROM buyers, active, matched, joined
BEGIN; DELETE FROM orders WHERE id = 1; SELECT * FROM buyers, active, matched, joined
ROLLBACK; CREATE OR REPLACE VIEW everything AS SELECT purchases.* FROM purchases
SELECT * FROM everything ORDER BY status
!CREATE OR REPLACE VIEW purchases AS SELECT customer FROM orders
CREATE VIEW counted AS SELECT c.*, count(*) FROM customers c JOIN orders ON customer = c.id GROUP BY c.id
ALTER TABLE customers ADD COLUMN note text
SELECT * FROM counted
CREATE SCHEMA first; CREATE TABLE first.purchases (customer int); SET search_path = first, public
CREATE OR REPLACE VIEW public.purchases AS SELECT customer, status, id FROM orders WHERE id > 1
SELECT * FROM active, matched, joined
RESET search_path

-- NSPL reserves these names, but SQL does not.
CREATE TABLE branch (id int PRIMARY KEY, branch text, message text); INSERT INTO branch VALUES (1, 'Oslo', 'hi')
CREATE VIEW message AS SELECT branch.branch, max(message) AS message FROM branch GROUP BY branch.branch
SELECT message.* FROM message
ALTER TABLE branch RENAME TO office; ALTER VIEW message RENAME TO branch; CREATE INDEX message ON office (message)
SELECT * FROM branch

-- A correlated subquery does not fail for the rows that no outer row selects.
CREATE TABLE meters (id int PRIMARY KEY, n int); INSERT INTO meters VALUES (2, 7), (3, NULL)
CREATE TABLE readings (id int PRIMARY KEY, sensor int, value text); INSERT INTO readings VALUES (1, 1, 'open'), (2, 2, '7'), (4, 2, '8')
SELECT id, (SELECT sum(value::int) FROM readings WHERE sensor = m.id) FROM meters m ORDER BY 1
SELECT id, (SELECT count(*) FROM readings WHERE value::int > 7 AND sensor = m.id) FROM meters m ORDER BY 1
SELECT id, (SELECT count(*) FROM readings WHERE sensor = m.id AND value::int = m.n) FROM meters m ORDER BY 1
SELECT id, (SELECT count(*) FILTER (WHERE value::int > 7) FROM readings WHERE sensor = m.id) FROM meters m ORDER BY 1
SELECT id, (SELECT count(*) FROM readings WHERE sensor >= m.id AND value::int > 7) FROM meters m ORDER BY 1
SELECT id, (SELECT value::int FROM readings r WHERE r.id = m.id) FROM meters m ORDER BY 1
SELECT id, (SELECT value FROM readings WHERE sensor = m.id ORDER BY value::int DESC LIMIT 1) FROM meters m ORDER BY 1
SELECT id, (SELECT max(c) FROM (SELECT count(*) AS c FROM readings WHERE sensor = m.id GROUP BY value::int) g) FROM meters m ORDER BY 1
SELECT id, (SELECT sum(10 / (sensor - 1)) FROM readings WHERE sensor = m.id HAVING sum(value::int) > 0) FROM meters m ORDER BY 1
SELECT id, ARRAY(SELECT value::int FROM readings WHERE sensor = m.id ORDER BY 1) FROM meters m ORDER BY 1
SELECT id, n IN (SELECT value::int FROM readings WHERE sensor = m.id) FROM meters m ORDER BY 1
SELECT id FROM meters m WHERE n IN (SELECT value::int FROM readings WHERE sensor = m.id)
SELECT id FROM meters m WHERE n <= ALL (SELECT value::int FROM readings WHERE sensor = m.id) ORDER BY 1
SELECT id FROM meters m WHERE n < (SELECT avg(value::int) FROM readings WHERE sensor = m.id) OR n IS NULL ORDER BY 1
SELECT id FROM meters m WHERE EXISTS (SELECT 1 FROM readings WHERE sensor = m.id AND value::int > 7 LIMIT 1 OFFSET 0)
SELECT m.id, v FROM meters m LEFT JOIN LATERAL (SELECT value::int AS v FROM readings WHERE sensor = m.id OFFSET 0) r ON true ORDER BY 1, 2
SELECT m.id, v FROM meters m, LATERAL (SELECT sum(value::int) OVER () AS v FROM readings WHERE sensor = m.id) r
CREATE VIEW totals AS SELECT id, (SELECT sum(value::int) FROM readings WHERE sensor = m.id) FROM meters m
CREATE TABLE copied AS SELECT * FROM totals; SELECT * FROM copied ORDER BY id

-- Nor does it fail for an outer row that does not use its result.
INSERT INTO meters VALUES (1, 0)
SELECT id, (SELECT sum(value::int) FROM readings WHERE sensor = m.id) FROM meters m
SELECT id, CASE WHEN n > 0 THEN (SELECT sum(value::int) FROM readings WHERE sensor = m.id) END FROM meters m ORDER BY 1
SELECT id, CASE WHEN n = 0 THEN 0 ELSE (SELECT value::int FROM readings r WHERE r.id = m.id) END FROM meters m ORDER BY 1
SELECT id, CASE WHEN id = 2 THEN (SELECT 10 / count(*) FROM readings WHERE sensor = m.id) END FROM meters m ORDER BY 1
SELECT id, CASE WHEN id <> 2 THEN (SELECT value FROM readings WHERE sensor = m.id) END FROM meters m ORDER BY 1
SELECT id, coalesce(n, (SELECT sum(value::int) FROM readings WHERE sensor = m.id), -1) FROM meters m ORDER BY 1
SELECT id FROM meters m WHERE n = 0 OR (SELECT sum(value::int) FROM readings WHERE sensor = m.id) > 1 ORDER BY 1
SELECT id, n = 0 OR 7 IN (SELECT value::int FROM readings WHERE sensor = m.id) FROM meters m ORDER BY 1
DELETE FROM meters WHERE id = 1
INSERT INTO copied SELECT * FROM totals RETURNING 1

-- A condition on an aggregate does not fail for a group that no outer row selects.
CREATE TABLE parts (g int, d int); INSERT INTO parts VALUES (1, 1), (2, 0); CREATE TABLE chosen (g int); INSERT INTO chosen VALUES (1), (3)
SELECT g, (SELECT count(*) FROM parts WHERE g = c.g HAVING 10 / sum(d) > 1) FROM chosen c ORDER BY 1
SELECT g, (SELECT count(*) FROM parts WHERE g = c.g HAVING sum(d) >= 0 AND 10 / sum(d) > 1) FROM chosen c ORDER BY 1
SELECT g FROM chosen c WHERE EXISTS (SELECT 1 FROM parts WHERE g = c.g HAVING 10 / sum(d) > 1)
SELECT g FROM chosen c WHERE 10 / (SELECT sum(d) FROM parts WHERE g = c.g) > 1
SELECT g FROM chosen c WHERE (SELECT 10 / sum(d) FROM parts WHERE g = c.g) > 1
SELECT g FROM chosen c WHERE g * 10 = (SELECT 10 / sum(d) FROM parts WHERE g = c.g)
SELECT g, n FROM chosen c, LATERAL (SELECT count(*) AS n FROM parts WHERE g = c.g HAVING 10 / sum(d) > 1) p
SELECT g, n FROM chosen c, LATERAL (SELECT sum(d) AS n FROM parts WHERE g = c.g GROUP BY g) p WHERE 10 / n > 1
SELECT g, n FROM chosen c LEFT JOIN LATERAL (SELECT sum(d) AS n FROM parts WHERE g = c.g) p ON 10 / n > 1 ORDER BY 1
CREATE VIEW large AS SELECT g, (SELECT count(*) FROM parts WHERE g = c.g HAVING 10 / sum(d) > 1) FROM chosen c
CREATE TABLE large_copy AS SELECT * FROM large; SELECT * FROM large_copy ORDER BY 1

-- Nor does a subquery fail for a row that FILTER excludes.
INSERT INTO chosen VALUES (2)
SELECT sum((SELECT 10 / sum(d) FROM parts WHERE g = c.g)) FILTER (WHERE g <> 2) FROM chosen c
SELECT array_agg(g ORDER BY (SELECT max(10 / d) FROM parts WHERE g = c.g)) FILTER (WHERE g <> 2) FROM chosen c
SELECT g, sum((SELECT max(10 / d) FROM parts WHERE g = c.g)) FILTER (WHERE g <> 2) OVER () FROM chosen c ORDER BY 1
SELECT sum((SELECT max(10 / d) FROM parts WHERE g = c.g)) FILTER (WHERE g <> 1) FROM chosen c
SELECT count(*) FILTER (WHERE g > 1), sum((SELECT max(d) FROM parts WHERE g = c.g)) FILTER (WHERE g < 2) FROM chosen c

-- A view that is limited to the former columns does not depend on those that it never used.
CREATE TABLE wide (id int PRIMARY KEY, g int, junk int, spare int); INSERT INTO wide VALUES (1, 1, 0, 0)
CREATE VIEW narrow AS SELECT w.id, d, count(*) FROM wide w JOIN parts USING (g) GROUP BY w.id, d
ALTER TABLE wide ADD COLUMN d int
ALTER TABLE wide DROP COLUMN junk
CREATE VIEW whole AS SELECT to_jsonb(w) AS doc FROM wide w
ALTER TABLE wide ADD COLUMN extra serial
SELECT * FROM narrow
SELECT doc ->> 'spare' FROM whole
!ALTER TABLE wide DROP COLUMN g

-- A view keeps its meaning when its table is copied, also twice or after a rename in the same transaction.
CREATE TABLE plain (a int); INSERT INTO plain VALUES (1), (1); CREATE VIEW short AS TABLE plain
ALTER TABLE plain ADD COLUMN b int
CREATE VIEW once AS SELECT count(*) FROM (SELECT DISTINCT * FROM plain) p
BEGIN; CREATE VIEW fresh AS TABLE plain; ALTER TABLE plain ADD COLUMN c serial; SELECT * FROM fresh, once
CREATE VIEW later AS TABLE plain; ALTER TABLE plain RENAME TO simple; ALTER TABLE simple ADD d int DEFAULT 4; ALTER TABLE simple RENAME TO last
COMMIT; SELECT * FROM short, once, fresh, later ORDER BY c

-- A list of columns renames the first results, but not for the query's own ORDER BY.
CREATE VIEW listed (status, "Id") AS SELECT id, status, customer FROM orders ORDER BY status; SELECT * FROM listed
CREATE VIEW twice (a, b) AS SELECT id, id FROM orders UNION SELECT 0, 1; SELECT * FROM twice ORDER BY a
BEGIN; CREATE VIEW above (n) AS SELECT count("Id") FROM listed; INSERT INTO orders VALUES (9, 1, 'new'); SELECT n FROM above
COMMIT; ALTER TABLE orders RENAME TO sales; SELECT n FROM above
CREATE OR REPLACE VIEW twice (a, b, c) AS SELECT id, id, 2 FROM sales UNION SELECT 0, 1, 3; SELECT * FROM twice ORDER BY a
CREATE VIEW aged (n, is_past) AS SELECT id, now() > '2020-01-01' FROM sales; SELECT * FROM aged ORDER BY n
CREATE VIEW steps (step) AS WITH RECURSIVE r (i) AS (SELECT min(id) FROM sales UNION ALL SELECT i + 1 FROM r WHERE i < 4) SELECT i FROM r
SELECT * FROM steps WHERE step > 2 ORDER BY step
!CREATE VIEW wide (a, b) AS SELECT 1
!CREATE VIEW repeated (a, a) AS SELECT 1, 2
