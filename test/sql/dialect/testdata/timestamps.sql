-- The first and the last year and the infinities, in columns, keys, constraints and migrations.
CREATE TABLE terms (id int, starts timestamptz NOT NULL DEFAULT '-infinity', ends timestamp DEFAULT '9999-12-31', rounded timestamp(3), many timestamptz[], PRIMARY KEY (id, starts), CHECK (ends > '0001-01-01' AND ends <> '-infinity'), UNIQUE (rounded))
INSERT INTO terms (id) VALUES (1)
INSERT INTO terms VALUES (1, '0001-01-01 00:00:00+00', 'infinity', '9999-12-31 23:59:59.9996', '{infinity,"0001-01-01 00:00+00",NULL}'), (2, '2026-03-01', '2026-03-02', 'infinity', '{2026-03-01}')
INSERT INTO terms (id) VALUES (1)
INSERT INTO terms (id, rounded) VALUES (3, 'Infinity')
INSERT INTO terms (id, ends) VALUES (3, '0001-01-01')
INSERT INTO terms (id, ends) VALUES (1, '3000-01-01') ON CONFLICT (id, starts) DO UPDATE SET ends = excluded.ends + interval '1 us' RETURNING starts, ends
INSERT INTO terms (id, starts, ends) SELECT 3, '1500-01-01', date '9000-01-01'
TABLE terms ORDER BY id, starts
SELECT id FROM terms WHERE id = 1 AND starts = '0001-01-01'
SELECT id, starts FROM terms WHERE starts < now() AND ends > now() ORDER BY 1, 2
SELECT id, starts FROM terms WHERE now() - interval '1 day' BETWEEN starts AND ends ORDER BY 1, 2
SELECT id, ends FROM terms WHERE ends > current_date + interval '1 month' AND isfinite(ends) AND extract(year FROM ends) > 2500 ORDER BY 1
SELECT id FROM terms WHERE starts = ANY (many) OR timestamptz '2026-03-01' = ANY (many) OR starts = ANY ('{1500-01-01}') ORDER BY 1
SELECT id, many || now() = many, array_append(many, '2026-01-01'), many::text, to_jsonb(many), many @> '{infinity}' FROM terms WHERE many IS NOT NULL ORDER BY 1
SELECT id FROM terms WHERE (starts, id) > ('1500-01-01', 1) ORDER BY 1
SELECT id FROM terms WHERE starts IN (SELECT timestamptz '2026-03-01') OR date '1500-01-01' IN (SELECT t.starts FROM terms t WHERE t.id = terms.id) ORDER BY 1
SELECT starts FROM terms UNION SELECT timestamptz '2026-03-01' UNION SELECT date '9999-12-31' ORDER BY 1
SELECT starts FROM terms JOIN (VALUES (timestamptz '2026-03-01')) v (starts) USING (starts)
SELECT lag(starts, 1, '2000-01-01') OVER (ORDER BY starts), lead(timestamptz '2000-01-01', 1, starts) OVER (ORDER BY starts) FROM terms ORDER BY starts
SELECT count(*) OVER (ORDER BY starts RANGE BETWEEN interval '1 year' PRECEDING AND interval '1600 years' FOLLOWING) FROM terms ORDER BY starts
SELECT mode() WITHIN GROUP (ORDER BY starts), array_agg(DISTINCT ends), json_agg(ends ORDER BY ends) FROM terms
SELECT row_to_json(t) FROM terms t ORDER BY id, starts
SELECT g FROM terms, generate_series(starts, ends, '12 hours') g WHERE id = 2 ORDER BY 1
WITH RECURSIVE r(t, n) AS (SELECT timestamp '2026-01-01', 1 UNION ALL SELECT t + interval '2000 years', n + 1 FROM r WHERE n < 4) SELECT * FROM r ORDER BY n
WITH RECURSIVE r AS (SELECT starts FROM terms WHERE id = 3 UNION SELECT timestamptz '2026-01-01' FROM r) SELECT starts FROM r ORDER BY 1
SELECT now() + interval '1000 years' > '3000-01-01', to_timestamp(253402300799), make_timestamp(9999, 12, 31, 1, 2, 3), date '9999-12-31' + time '23:00'
PREPARE by_start (timestamptz) AS SELECT id FROM terms WHERE starts = $1
EXECUTE by_start ('-infinity')

-- The date of an infinity can be compared, also in views that follow the clock. Its time of day is null.
SELECT id, starts::date < '1600-01-01', ends::date >= date '3000-01-01', ends::date = '3000-01-01 10:00', starts::date <> ends::date, ends::date IN ('2026-03-02', '3000-01-01'), ends::date IS NULL FROM terms ORDER BY id, starts
SELECT id, date(ends) > starts, ends::date + interval '1 month - 1 day', ends::date::timestamptz, starts::time, ends::time FROM terms ORDER BY id, starts
SELECT ends::date, ends::date > '2500-01-01' FROM terms WHERE isfinite(ends) GROUP BY ends::date HAVING ends::date < '9000-01-01' ORDER BY 1
CREATE VIEW running AS SELECT id, starts FROM terms WHERE current_date BETWEEN starts::date AND ends::date
CREATE VIEW ending AS SELECT id, starts FROM terms WHERE ends::date >= date_trunc('month', current_date) OR starts::date = current_date
TABLE running ORDER BY 1, 2
TABLE ending ORDER BY 1, 2
DROP VIEW running, ending

-- now() has more digits than a column.
BEGIN; INSERT INTO terms (id, starts) VALUES (9, now()); SELECT id FROM terms WHERE starts = now() AND starts <= now() AND starts >= now()
ROLLBACK

-- In some zones these times are in the years 1 BC and 10000.
SET TIME ZONE 'America/New_York'; SELECT starts, starts::text, to_jsonb(starts), starts::timestamp, extract(year FROM starts) FROM terms WHERE isfinite(starts) ORDER BY 1
INSERT INTO terms (id, starts) VALUES (4, '9999-12-31 23:59:59.999999'), (5, '0001-12-31 19:03:58-04:56:02 BC')
SET TIME ZONE 'Asia/Tokyo'; ALTER TABLE terms ADD signed timestamptz NOT NULL DEFAULT '0001-01-01'
SET TIME ZONE 'UTC'; INSERT INTO terms (id, starts) VALUES (6, '10000-01-01 04:59:59.999999+00')
ALTER TABLE terms RENAME ends TO expires; ALTER TABLE terms ALTER expires TYPE timestamptz
CREATE TABLE copied AS SELECT id, starts, expires, signed FROM terms
CREATE INDEX ON copied (expires)
SELECT * FROM copied WHERE expires >= '9999-12-31' ORDER BY id, starts
UPDATE copied SET expires = expires + interval '1 day' WHERE signed < '0001-01-01' AND id < 3
SELECT * FROM copied ORDER BY id, starts

-- No type holds these.
!SELECT timestamp '0044-03-15 BC'
!SELECT timestamp '10001-01-01'
!INSERT INTO terms (id, starts) VALUES (7, '294276-01-01')
!SELECT expires + interval '5 years' FROM copied
!SELECT expires::date FROM copied
!SELECT extract(epoch FROM expires) FROM copied
!SELECT expires - starts FROM copied
