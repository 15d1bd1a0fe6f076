$varchar || $double || $boolean
$blob || $blob
$blob || $varchar
concat($blob, $decimal, NULL)
concat_ws($varchar, $varchars, $integer)
substring($varchar, $bigint, $bigint)
left($varchar, $bigint)
right($varchar, $bigint)
split_part($varchar, $(',' ; ''), $bigint)
overlay($varchar PLACING 'é' FROM $integer FOR $integer)
position($varchar IN $varchar)
trim(LEADING $varchar FROM $varchar)
chr($(127 ; 55295 ; 55296 ; 1114111 ; 1114112))
decode($('a\xC3b\xE2\x82\xFF\xF0\x9F' ; '\xE2a' ; '\x80z' ; '\xED\xA0\x80z' ; '\xC0\x80z')::BLOB, $('replace' ; 'IGNORE'))
jaro_winkler_similarity($('' ; 'martha' ; 'dixon'), $('' ; 'marhta' ; 'dicksonx'))
damerau_levenshtein($('ca' ; 'a cat'), $('abc' ; 'an act'))
format_bytes($bigint)
formatReadableDecimalSize($bigint)
uuid_extract_version(TRY_CAST($spelling AS UUID))
TRY_CAST($spelling AS UUID)::BLOB

-- Patterns
$varchar LIKE $pattern
$varchar NOT ILIKE $pattern
$varchar ~ $pattern
$varchar !~ $pattern
$varchar SIMILAR TO $pattern
$varchar ^@ $varchar
regexp_matches($varchar, $pattern, 'is')
regexp_matches($varchar, $pattern, 'l')
regexp_full_match($varchar, $pattern, 'sn')
regexp_extract($varchar, $pattern, 2)
regexp_extract($varchar, $pattern, 1, 'k')
regexp_extract($varchar, 'a', NULL)
regexp_extract($varchar, '(a)|(b)', ['x', 'y'])
regexp_extract_all($varchar, '(A)|(b)', ['x', 'y'], 'i')
regexp_extract_all($varchar, $pattern, 1)
regexp_replace($varchar, $pattern, $('<\0>' ; '\2\\\1' ; '$1'))
regexp_replace($varchar, $pattern, $('<\0>' ; '\2\\\1' ; ''), 'g')

-- Formats
printf($('%d' ; '%5i|' ; '%-5d|' ; '%05d' ; '%-05d' ; '%+d' ; '% d' ; '%+ d' ; '%.3d' ; '%08.3d' ; '%.0d' ; '%u'), $bigint)
printf($('%x' ; '%#X' ; '%#08x' ; '%#o' ; '%b' ; '%,d' ; '%012,d' ; '%,012d' ; '%.d' ; '%hd' ; '%hhu' ; '%lld'), $bigint)
printf('%3c', $(0 ; 65))
printf($('%d' ; '%u' ; '%x' ; '%,d'), $ubigint)
printf($('%f' ; '%.0f' ; '%10.2f' ; '%-10.2F|' ; '%+010.1f' ; '%,.2f' ; '%.f' ; '%.30f'), $double)
printf($('%e' ; '%.2E' ; '%.0e' ; '%g' ; '%.3G' ; '%#g' ; '%.17g' ; '%a' ; '%,g'), $double)
printf($('%s' ; '%6s' ; '%-6s|' ; '%.2s' ; '%06s' ; '%%%s%%' ; '%1$s %1$s' ; ''), $varchar)
printf('%s %d %s %.2f %s', $boolean, $boolean, $date, $decimal, $blob)
printf('%*d|%.*f', $integer, 7, $(0 ; 3), 1.5)
format($('{}' ; '{:5}' ; '{:<5d}' ; '{:é^7}' ; '{:*^7}' ; '{:+05}' ; '{:#x}' ; '{:#o}' ; '{:#010b}' ; '{:,}' ; '{:t.}'), $bigint)
format($('{}' ; '{:8}' ; '{:.3}' ; '{:.1}' ; '{:.2f}' ; '{:+09.1f}' ; '{:e}' ; '{:G}' ; '{:,}' ; '{:t..2f}'), $double)
format($('{}' ; '{:6}|' ; '{:>6s}' ; '{:-^9}' ; '{:.1}' ; '{{{}}}' ; '{0}{0}'), $varchar)
format('{} {:d} {} {} {}', $boolean, $boolean, $decimal, $real, $integers)
format('{:{}.{}f}', 1.5, $(0 ; 9), $(0 ; 3))
