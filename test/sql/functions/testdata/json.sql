-- Paths
$doc -> $path
$doc ->> $integer
$doc -> $('' ; '1' ; '/a/b/1' ; '/01' ; '/-' ; '$[-1]' ; '$[#]' ; '$[0][1]' ; '$."a".b' ; '$.1' ; '*')
$doc -> '$.*'
$doc ->> '$[*][*]'
$doc -> '$..*'
$doc -> '$..b'
$doc -> '$..[0]'
$doc ->> ['a', '$[0]', '/ab']
json_keys($doc, '$.*')
json_type($doc, '$[*]')
json_exists($doc, ['a', '/0'])
json_array_length($doc, '$[*]')
($doc::JSON).a.b[0]
$struct -> 'ab'
{'l': [$struct, NULL], 'm': 1} -> '$.l[0].a'
row(1, 2)::STRUCT(itemCount BIGINT, b BIGINT) ->> 'itemCount'
$lists ->> '$[2][0]'
'{"a\"b": 2}' -> '$."a\"b"'
'{"a": 1, "a": 2}' -> 'a'

-- Text
json('[1.0, 1e21, 1e20, 1e-6, 1e-7, -0.0, 123456789012345678901234, 1e400, -inf, "\/\u001f\b\ud83d\ude00"]')
json_valid($('01' ; '1.' ; '[,]' ; '{"a":1,}' ; '"\ud800"' ; '/**/1' ; '-nan' ; 'nul'))

-- Edits
json_contains($doc, $doc)
json_merge_patch($doc, $doc)
json_deep_merge($doc, $doc)
json_merge_patch_diff($doc, $doc)
json_set($doc, $('$' ; 'a' ; '$.a.b[#]' ; '$.x[0].y' ; '$.x[1]' ; '$[2]' ; '$[-1]' ; '$[-9]' ; '/-' ; '/0/0' ; '/x/0'), '[ 9 ]')
json_insert($doc, $path, '9')
json_replace($doc, $path, '9')

-- Conversions
json_array($real, $decimal, $wide_decimal, $blob, $interval, $time, $date)
json_object($varchar, $struct, 'm', $map, 't', (1, NULL), 'j', {'j': $doc::JSON})
json_object()
json_array()
$lists::JSON
TRY_CAST($doc AS JSON)
TRY_CAST($doc::JSON AS BIGINT)
TRY_CAST($doc::JSON AS DOUBLE)
TRY_CAST($doc::JSON AS DECIMAL(5,0))
TRY_CAST($doc::JSON AS BOOLEAN)
TRY_CAST($doc::JSON AS DATE)
TRY_CAST($doc::JSON AS VARCHAR[])
TRY_CAST($doc::JSON AS BIGINT[][])
TRY_CAST($doc::JSON AS JSON[])
TRY_CAST($doc AS JSON[])
TRY_CAST($doc::JSON AS STRUCT(a BIGINT, ab VARCHAR))
TRY_CAST($doc::JSON AS STRUCT(ab JSON))
TRY_CAST($doc::JSON AS MAP(VARCHAR, VARCHAR))
TRY_CAST($doc::JSON AS MAP(VARCHAR, JSON))
TRY_CAST(to_json($spelling) AS BIGINT)
TRY_CAST(to_json($spelling) AS DOUBLE)
TRY_CAST(to_json($spelling) AS BOOLEAN)
json_transform($doc, '{"a": {"b": ["DOUBLE"]}, "ab": "JSON"}')
json_transform($doc, '"TINYINT"')
json_transform_strict($doc, '{"a": "VARCHAR"}')

-- JSON beside other types
$doc::JSON = 1
$doc::JSON = 100
$doc::JSON > 2
$doc::JSON = true
$doc::JSON IN (7, 2.5)
$doc::JSON = $varchar
coalesce($doc -> 'a', $varchar)
coalesce($doc -> 'a', 0)
$doc::JSON || 'x'
len($doc::JSON)
list_extract($doc::JSON, 1)
