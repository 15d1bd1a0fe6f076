-- Conditions
$boolean AND $boolean OR NOT $boolean
$integer AND $double
$boolean AND 6 // $integer > 1 AND $boolean
$boolean OR 6 // $integer > 1 OR $boolean
coalesce($integer, 6 // $integer, 6 % $integer)
coalesce($integers, [6 // $integer])
coalesce($boolean, $integer)
coalesce(NULL, NULL) || 'a'
CASE $double WHEN 1 THEN 'one' WHEN $double THEN 'same' END
CASE WHEN $boolean THEN $decimal WHEN $integer THEN 1000000000 ELSE '2.5' END
CASE WHEN $boolean THEN string_split($varchar, ',') END
nullif($integer, $decimal)
nullif($bigint, $double)
nullif($double, 0)
nullif('1', $integer)
try(6 // $integer)
try(coalesce($spelling::BIGINT, 7))
try([6 // $integer])
try('x'::INTEGER)
try(9223372036854775807 + 1)

-- Comparisons
$boolean < $boolean
$boolean = $decimal
$blob < $blob
$blob <= $blob
$blob > $blob
$blob >= 'a'
$varchar >= $varchar
$spelling = $bigint
$double IS DISTINCT FROM $double
$double IN (0, 1, 'nan'::DOUBLE)
$double NOT IN (-2.5, 3, NULL)
$real IN (0.1, $double)
$decimal IN (0.5, -2.345, 250)
$bigint IN (-9223372036854775808, -1, '3')
$tinyint IN (-1, 1000)
$blob IN ('a', '\x00')
$boolean IN (true)
$date IN ('1970-01-01', DATE '2024-02-29')
$interval IN (INTERVAL 24 HOURS, INTERVAL 30 DAYS)
$double BETWEEN $decimal AND $double
'A0EEBC999C0B4EF8BB6D6BB9BD380A11'::UUID = $spelling

-- Numbers and bits
-$bigint
-$double
-$decimal
+$tinyint
@$decimal
$integer ^ $integer
$bigint & $tinyint
$ubigint | 5
~$bigint
$bigint << $integer
$bigint >> $integer
$ubigint >> $integer
18446744073709551616 // $bigint
gcd($bigint, $bigint)
lcm($bigint, $bigint)
round($decimal, 2)
round($decimal, -1)
round($wide_decimal, 20)
round($bigint, $integer)
trunc($decimal, 1)
trunc($decimal, -2)
round_even($decimal, 2)
round_even($decimal, -2)
[0.5::VARCHAR, .5::VARCHAR, 1.::VARCHAR, 1e3::VARCHAR, 1_000::VARCHAR]

-- Types
[typeof(1), typeof(-3000000000), typeof(0.50), typeof(1e0), typeof('a'), typeof(NULL), typeof(18446744073709551616)]
[typeof(1::INT), typeof(1::BIGINT), typeof(1::FLOAT), typeof(1::REAL), typeof([1]::INT[]), typeof('1'::JSON)]
[typeof(1 / 2), typeof(1 < 2), typeof({'a': ['b']}), typeof(DATE '2026-03-01' + 1), typeof(TIMESTAMPTZ '2026-03-01')]
[typeof($bigint), typeof($decimal), typeof($timestamp), typeof($varchars)]

-- Literals take the type of their place.
$integer + '1'
$decimal + '1.5'
$double * '2'
'7' % $integer
$integer // '2'
$double / '2'
$decimal - '1'
$integer & '3'
round($double, '1')
sqrt('4')
'1' BETWEEN $integer AND '5'
$(' 1' ; '7') BETWEEN 0 AND 5
greatest($integer, '3', 2.5)
greatest($boolean, NULL)
least($blob, 'b')
NULL / NULL
NULL LIKE NULL
NULL IN (NULL, 'a')
NULL << 1
(-NULL) || 'a'
coalesce(nullif(NULL, 1), 'a')
CASE NULL WHEN NULL THEN 1 ELSE 2 END
$integer IS TRUE
$integer IN (true, '2', 3.0)
$boolean BETWEEN 0 AND 1
$boolean > 0.5
$date = $('2024-02-29' ; '1970-1-1')
$decimal * $decimal * $decimal / 7
-9223372036854775808
(-9223372036854775808 // 2) + 1
bit_count(-1::BIGINT)
hex(18446744073709551615)
18446744073709551615 & 255
5!
abs(-9223372036854775807)
[exp(1) = 2.718281828459045e0, ln(10) = 2.302585092994046e0, log(2, 8) = 3, log(2) = 0.3010299956639812e0, pow(1.1, 10) = 2.5937424601000023e0]
[log2(10) = 3.321928094887362e0, pow(8, 1 / 3) = 2, pow(10, -5) = 1e-5, log(3, 81) = 4, ln(exp(1)) = 1, log(2, 64) = 6]
$decimal % '0.3'
$decimal * '1.0005'
$real + '0.1'
[$bigint IN (), NULL IN (), $bigint NOT IN ()]
