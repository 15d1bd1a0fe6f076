-- SQL/JSON paths, json_to_record and VARIADIC.
CREATE TABLE carts (id int PRIMARY KEY, doc jsonb, tags text[])
INSERT INTO carts VALUES (1, '{"owner": "Ann", "lines": [{"sku": "a", "price": 2.50}, {"sku": "b", "price": 10}]}', '{x,y}'), (2, '{"owner": null, "lines": {"sku": "c", "price": "n/a"}}', '{x,NULL}'), (3, '[]', '{}'), (4, NULL, NULL)
SELECT id, doc @? '$.lines[*] ? (@.price > 5)', doc @? 'strict $.lines[1]', doc @@ '$.lines.price >= 2.5', doc @@ '$.owner' FROM carts ORDER BY id
SELECT id, jsonb_path_query(doc, '$.lines.sku') FROM carts ORDER BY 1, 2
SELECT id, jsonb_path_query_array(doc, 'strict $.**.price'), jsonb_path_query_first(doc, '$.lines[last].sku') FROM carts ORDER BY id
SELECT id, jsonb_path_exists(doc, '$.lines ? (@.price * 2 == $n && !(@.sku starts with "b"))', '{"n": 5}') FROM carts ORDER BY id
SELECT id, jsonb_path_match(doc, '($.lines.price < 3) is unknown || $.owner like_regex "^a" flag "i"') FROM carts ORDER BY id
SELECT * FROM jsonb_path_query('[1, [2, 3], null, "x"]', '$[1 to last - 1, 0].type()')
SELECT jsonb_path_query_array('[{"a": 1}, 2, {"a": 3}]', 'strict $[*].a', '{}', true), jsonb_path_query_first('{"a b": [1]}', '$."a b".size()')
!SELECT jsonb_path_query_array('[{"a": 1}, 2]', 'strict $[*].a')
!SELECT '1'::jsonb @? '$ ? (@ == $missing)'
!SELECT '1'::jsonb @@ '$ / 3 > 0'
!SELECT '1' @@ '1'
CREATE VIEW dear AS SELECT id, jsonb_path_query_first(doc, '$.lines ? (@.price > 5).sku') AS sku FROM carts WHERE doc @? '$.lines'
SELECT * FROM dear ORDER BY id

SELECT * FROM json_to_record('{"n": "7", "s": {"a":1}, "j": "\u00e9", "list": [1, null, "3"], "at": "2026-03-01 09:30:00.56"}') AS r(n int, s text, j json, list int[], at timestamp(1), "N" bool)
SELECT * FROM jsonb_to_recordset('[{"a": 1.255, "b": ["x\"", "NULL"]}, {"b": "{y}"}, {"a": null}]') AS (a numeric(5,2), b text[])
SELECT id, l.sku::text, l.price FROM carts, jsonb_to_recordset(doc -> 'lines') l(sku varchar(3), price float8) WHERE id = 1 ORDER BY sku
SELECT * FROM jsonb_to_record(NULL) r(a int)
CREATE VIEW owners AS SELECT id, r.owner FROM (SELECT * FROM carts WHERE id <> 3) c, jsonb_to_record(doc) AS r(owner text)
SELECT * FROM owners ORDER BY id
!SELECT * FROM json_to_record('{"s": "abcd"}') r(s varchar(3))
!SELECT * FROM json_to_record('[1]') r(a int)
!SELECT * FROM json_to_record('{"a": 1}') r(a)

SELECT id, concat(VARIADIC tags), concat_ws('-', VARIADIC tags), json_build_array(VARIADIC tags), jsonb_build_object(VARIADIC tags) FROM carts ORDER BY id
SELECT format('%s and %L', VARIADIC ARRAY[true, NULL]), jsonb_extract_path_text('{"a": [5]}', VARIADIC '{a,0}'), json_build_object(VARIADIC ARRAY[1.5, 2.5])
!SELECT concat(VARIADIC 'a'::text)
!SELECT json_build_object(VARIADIC ARRAY['a'])
SELECT id, jsonb_set_lax(doc, '{owner}', NULL), jsonb_set_lax(doc, '{owner}', doc -> 'lines' -> 0, true, 'delete_key') FROM carts WHERE id <> 3 ORDER BY id
