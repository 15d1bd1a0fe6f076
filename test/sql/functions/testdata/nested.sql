-- Literals and common types
[$integer, $decimal, NULL]
[[], NULL, [NULL], $integers, [1.5]]
[{'a': $integer}, {'b': $varchar}, {'B': NULL, 'a': 0.5}]
[{'a': NULL}, {'a': [$date]}, row([])]
[MAP {}, $map, MAP {'k': 1.5}]
row($varchar)
($time, $interval, $timestamp, $blob, $double, $boolean)
{'it''s': $varchar, 'j': '[1]'::JSON, 'l': ['"a"'::JSON, NULL]}
MAP {$varchar: $varchar}
[$date, $timestamp][1]
[$date][1] + 1
CASE WHEN $boolean THEN [1] WHEN $boolean THEN [] ELSE $doubles END
coalesce($struct, {'a': 0.5, 'ab': NULL})
nullif($integers, [1])
try([$varchar::BIGINT])
try($varchars::BIGINT[])

-- Comparisons
$integers < $doubles
$lists >= $lists
$map <= $map
$struct IS DISTINCT FROM $struct
($double, $varchar) > ($double, 'a')
[$interval] = [INTERVAL 30 DAY]
(1, '2') = ($integer, 2)
($integer, NULL) = (1, NULL)
$integers IN ([1], [NULL], NULL)
$integers = '[1]'
$integers BETWEEN [1] AND [3]
greatest($lists, $lists, NULL)
least($struct, $struct)
$integer IN [1, NULL, $integer]
2 = ANY([1, NULL])
2 > ALL([1, 0])
2 > ALL(NULL::BIGINT[])
$varchars && $varchars
$integers @> $integers
$integers <@ [1, 2, 3]
[coalesce($double, 1), 2] <-> [3, 0.5]
[coalesce($real, 1), 2] <=> [3::REAL, 0.5]

-- Casts
$doubles::BIGINT[]
TRY_CAST($doubles AS TINYINT[])
$lists::VARCHAR[]
$lists::DECIMAL(4,1)[][]
$integers::DOUBLE[3]
TRY_CAST($integers AS BIGINT[1])
$struct::STRUCT(ab VARCHAR, c DATE, a DOUBLE)
TRY_CAST($struct AS STRUCT(ab BIGINT))
$struct::MAP(VARCHAR, VARCHAR)
$map::MAP(VARCHAR, DOUBLE)
($integer, $varchar)::STRUCT(x VARCHAR, y VARCHAR)
TRY_CAST($nested_text AS VARCHAR[])
TRY_CAST($nested_text AS VARCHAR[][])
TRY_CAST($nested_text AS BIGINT[][])
TRY_CAST($nested_text AS STRUCT(a BIGINT, ab VARCHAR))
TRY_CAST($nested_text AS MAP(VARCHAR, VARCHAR))

-- Lists
$lists[$integer]
$varchar[$integer]
$varchar[$integer:$integer]
[1, 2, 3, 4, 5][$integer:$integer]
[1, 2, 3, 4, 5][$integer:$integer:$integer]
[1, 2, 3, 4, 5][:$integer:$integer]
[1, 2, 3, 4, 5][$integer:-:$integer]
[1, 2, 3, 4, 5][$bigint:$bigint]
$integers || $doubles || [1]
[1] || NULL
concat($integers, NULL, [2])
list_sort($lists, 'desc', 'nulls first')
list_sort($lists, 'ASC', 'NULLS FIRST')
list_grade_up($doubles, 'DESC')
list_sort([$interval, $interval, INTERVAL 2 DAY])
list_sort(list_distinct($lists || $lists))
list_contains($doubles, $double)
list_contains([$date], $timestamp)
list_position($lists, $integers)
list_zip($integers, $varchars, $boolean)
list_zip([], NULL)
list_where($varchars, [true, false, $boolean])
list_select($lists, $integers)
list_resize($lists, $(0 ; 2 ; 6), $integers)
flatten([NULL])
generate_series($bigint, $bigint, 4611686018427387904)
list_sum([0.1::DOUBLE, 0.2, 0.3]) = 0.6
list_avg([$decimal, 1])
list_max([$date, $date])
list_median([$timestamp, $timestamp])
list_aggregate($integers, 'quantile_cont', [0.25, 0.5])
list_aggregate($lists, 'string_agg', '|')
list_aggregate($varchars, 'list')
list_histogram([10, 9, 10])
[list_min([]), list_count([NULL]), list_sum(NULL)]

-- Lambdas
list_transform($integers, lambda x, i: x * i + $integer)
list_transform($lists, lambda l, i: list_transform(l, lambda x, j: (i, j, x + len(l), $varchar)))
list_transform($lists, lambda x: list_filter(x, lambda x: x - 1))
list_transform($lists, lambda l: list_string_agg([l, l]))
list_transform($integers, lambda x: 'a')
list_transform($integers, lambda x: NULL) || ['a']
list_transform([$struct], lambda s: s.ab)
list_transform(NULL, lambda x: 1)
list_transform([], lambda x: upper(x))
[(x, i) FOR x, i IN $integers IF x > 1]
[upper(x) FOR x IN $varchars IF x IS NOT NULL]
list_reduce($integers, lambda a, x, i: a * 10 + x + i)
list_reduce($integers, lambda a, x, i: a * 10 + x + i, $integer)
list_reduce($integers, lambda a, x: a / x)
list_reduce($integers, lambda a, x: a || x, '')
list_reduce($integers, lambda a, x: a + x, 0.5)
list_reduce($integers, lambda a, x: list_prepend(x, a), [])
list_reduce($varchars, lambda a, x: concat(x, a), NULL)
list_reduce($lists, lambda a, x: list_concat(x, a))
list_reduce([1.5, 9.5, 1.5], lambda a, x: a * x)

-- Structs and maps
struct_insert($struct, c := $date)
struct_update($struct, AB := 1, c := NULL)
struct_concat($struct, {'c': []})
struct_concat((1, 2), (3, 4))[3]
struct_position((1, NULL, 2), $integer)
struct_contains((1, NULL, 2), $integer)
$map[$varchar]
element_at($map, $varchar)
map($varchars, $integers)
map_from_entries(map_entries($map))
map_from_entries([])
map_concat(NULL, $map, MAP {'z': 5})
remap_struct({'s': $struct}, NULL::STRUCT(t STRUCT(x VARCHAR, y BOOLEAN)), {'t': ('s', {'x': 'a'})}, {'t': {'y': true}})
remap_struct([$struct], NULL::STRUCT(x VARCHAR)[], {'list': ('list', {'x': 'ab'})}, NULL)
