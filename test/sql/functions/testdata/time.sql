-- Operators
$date + $span
$date - $span
$moment::TIMESTAMP + $span
$moment::TIMESTAMP - $span
$moment::TIMESTAMPTZ + $span
$moment::TIMESTAMPTZ - $span
$time + $span
$time - $span
$span + $span
$span - $span
$span + $date
$date + $time
$distant_date - $distant_date
$date + $integer
$date - $integer
$moment::TIMESTAMP - $moment::TIMESTAMP
$moment::TIMESTAMPTZ - $date
$moment::TIMESTAMP + INTERVAL 36 HOUR
$moment::TIMESTAMP + '1 month'
-$span
$span * $integer
$(0.5::DOUBLE ; 1.55::DOUBLE ; -0.1::DOUBLE ; 1e-7 ; 33.333::DOUBLE) * $span
$span / $integer
$span / 0.3
$span < $span
$span = $span
$span IN (INTERVAL 30 DAY, INTERVAL 23 HOUR)
greatest($span, $span) = INTERVAL 1 MONTH
INTERVAL ($decimal % 1000) SECOND
INTERVAL ($decimal % 1000) DAY
INTERVAL '1.5' HOUR + INTERVAL 2 DECADES + INTERVAL '1.5' MILLISECOND + INTERVAL '1.55 years ago'

-- Times that a TIMESTAMP column cannot hold
$distant_date < $moment::TIMESTAMP
$distant_date = TIMESTAMP '9999-12-31'
$distant_date < TIMESTAMP '9999-12-31 00:00:01'
$moment::TIMESTAMP BETWEEN '0001-01-01' AND DATE '9999-12-31'
$moment::TIMESTAMP < 'infinity'::TIMESTAMP
$moment::TIMESTAMP < coalesce($moment::TIMESTAMP, TIMESTAMP '9999-12-31 23:59:59')
$moment::TIMESTAMP < coalesce($moment::TIMESTAMP, DATE '9999-12-31')
$moment::TIMESTAMP IN (TIMESTAMP '1000-01-01', TIMESTAMP '1970-01-01')
TIMESTAMP '9999-12-31 10:00' < TIMESTAMP '9999-12-31 11:00'
date_trunc('month', $distant_date)::DATE
($distant_date + INTERVAL 1 HOUR)::DATE
year(TIMESTAMP '0044-03-15 10:00' + INTERVAL 1 DAY)
date_part($calendar_part, $distant_date)
date_diff($calendar_part, $distant_date, $distant_date)
date_sub($calendar_part, $distant_date, $distant_date)
age($distant_date, $distant_date)
strftime($distant_date, '%Y %y %G %V %j %a')

-- Parts and units
date_part($calendar_part, $moment::TIMESTAMP)
date_trunc($calendar_part, $moment::TIMESTAMP)
date_diff($calendar_part, $moment::TIMESTAMP, $moment::TIMESTAMP)
date_sub($calendar_part, $moment::TIMESTAMP, $moment::TIMESTAMP)
date_part($clock_part, $moment::TIMESTAMP)
date_trunc($clock_part, $moment::TIMESTAMP)
date_diff($clock_part, $moment::TIMESTAMP, $moment::TIMESTAMP)
date_sub($clock_part, $moment::TIMESTAMP, $moment::TIMESTAMP)
age($moment::TIMESTAMP, $moment::TIMESTAMP)
epoch_ms($moment::TIMESTAMP)
date_sub('month', $moment::TIMESTAMP, $moment::TIMESTAMP)
time_bucket($width, $moment::TIMESTAMP)
time_bucket($width, $moment::TIMESTAMP, $span)
time_bucket($width, $moment::TIMESTAMP, $moment::TIMESTAMP)
$moment::TIMESTAMP AT TIME ZONE $zone
strftime($moment::TIMESTAMP, '%a %A %w %u %d %-d %b %h %B %m %-m %y %-y %Y %G %H %-H %I %-I %p %M %-M %S %-S')
strftime($moment::TIMESTAMP, '%f %g %n %z %Z %j %-j %U %W %V %c %x %X %T %%')
length($moment::TIMESTAMP::VARCHAR)
date_part($calendar_part, $moment::TIMESTAMPTZ)
date_trunc($calendar_part, $moment::TIMESTAMPTZ)
date_diff($calendar_part, $moment::TIMESTAMPTZ, $moment::TIMESTAMPTZ)
date_sub($calendar_part, $moment::TIMESTAMPTZ, $moment::TIMESTAMPTZ)
date_part($clock_part, $moment::TIMESTAMPTZ)
date_trunc($clock_part, $moment::TIMESTAMPTZ)
date_diff($clock_part, $moment::TIMESTAMPTZ, $moment::TIMESTAMPTZ)
date_sub($clock_part, $moment::TIMESTAMPTZ, $moment::TIMESTAMPTZ)
age($moment::TIMESTAMPTZ, $moment::TIMESTAMPTZ)
epoch_ms($moment::TIMESTAMPTZ)
date_sub('month', $moment::TIMESTAMPTZ, $moment::TIMESTAMPTZ)
time_bucket($width, $moment::TIMESTAMPTZ)
time_bucket($width, $moment::TIMESTAMPTZ, $span)
time_bucket($width, $moment::TIMESTAMPTZ, $moment::TIMESTAMPTZ)
$moment::TIMESTAMPTZ AT TIME ZONE $zone
strftime($moment::TIMESTAMPTZ, '%a %A %w %u %d %-d %b %h %B %m %-m %y %-y %Y %G %H %-H %I %-I %p %M %-M %S %-S')
strftime($moment::TIMESTAMPTZ, '%f %g %n %z %Z %j %-j %U %W %V %c %x %X %T %%')
length($moment::TIMESTAMPTZ::VARCHAR)
date_part($clock_part, $time)
date_part($clock_part, $span)
date_part($('day' ; 'month' ; 'quarter' ; 'year' ; 'decade' ; 'century' ; 'millennium'), $span)
date_part(['year', 'EPOCH', 'mins'], $moment::TIMESTAMP)
date_trunc($calendar_part, $span)
date_trunc($clock_part, $span)
date_diff($clock_part, $time, $time)
date_sub($clock_part, $time, $time)
epoch_ms($span)
time_bucket($width, $date)
time_bucket($width, $date, $date)
time_bucket($width, $date, $span)
time_bucket($width, $time)
time_bucket($width, $time, $time)
time_bucket($width, $time, $span)
time_bucket($width, $moment::TIMESTAMPTZ, $zone)
time_bucket(INTERVAL '1 day 1 hour', $moment::TIMESTAMP)
generate_series($date, DATE '2026-01-31', INTERVAL '400 months 1 day')
range($date, DATE '1970-01-01', INTERVAL '-300 months')
$moment::TIMESTAMP::TIMESTAMP_S
$moment::TIMESTAMP::TIMESTAMP_MS
make_time($integer, $integer, $(0.0::DOUBLE ; 59.9999999::DOUBLE ; 60.4::DOUBLE ; 1.0000005::DOUBLE))

-- Text
TRY_CAST($time_text AS DATE)
TRY_CAST($time_text AS TIME)
TRY_CAST($time_text AS TIMESTAMP)
TRY_CAST($time_text AS TIMESTAMPTZ)
TRY_CAST($interval_text AS INTERVAL)
try_strptime(strftime($moment::TIMESTAMP, '%Y %U %w'), '%Y %U %w')
try_strptime(strftime($moment::TIMESTAMP, '%Y %W %w'), '%Y %W %w')
try_strptime(strftime($moment::TIMESTAMP, '%Y %W'), '%Y %W')
try_strptime(strftime($moment::TIMESTAMP, '%Y %U'), '%Y %U')
try_strptime(strftime($moment::TIMESTAMP, '%G %V %u'), '%G %V %u')
try_strptime(strftime($moment::TIMESTAMP, '%G %V'), '%G %V')
try_strptime(strftime($moment::TIMESTAMP, '%V %u'), '%V %u')
try_strptime(strftime($moment::TIMESTAMP, '%Y %W %u'), '%Y %W %u')
try_strptime(strftime($moment::TIMESTAMP, '%Y %W %a'), '%Y %W %a')
try_strptime(strftime($moment::TIMESTAMP, '%Y %j'), '%Y %j')
try_strptime(strftime($moment::TIMESTAMP, '%y%m%d %I%p'), '%y%m%d %I%p')
try_strptime(strftime($moment::TIMESTAMP, '%A %-d %B %Y'), '%A %-d %B %Y')
try_strptime(strftime($moment::TIMESTAMP, '%c.%g'), '%c.%g')
try_strptime(strftime($moment::TIMESTAMP, '%x %X.%f%z'), '%x %X.%f%z')
try_strptime(strftime($moment::TIMESTAMP, '%b %Y'), '%b %Y')
try_strptime(strftime($moment::TIMESTAMP, '%G %m %d'), '%G %m %d')
try_strptime(strftime($moment::TIMESTAMP, '%u %Y'), '%u %Y')
try_strptime(strftime($moment::TIMESTAMP, '%G %Y'), '%G %Y')
try_strptime(strftime($moment::TIMESTAMP, '%Y %V'), '%Y %V')
try_strptime(strftime($moment::TIMESTAMP, '%j %U'), '%j %U')
try_strptime(strftime($moment::TIMESTAMP, '%H:%M'), '%H:%M')
try_strptime(strftime($moment::TIMESTAMP, '%Y %b %j'), '%Y %b %j')
try_strptime($time_text, '%Y-%m-%d')
try_strptime($time_text, '%Y-%m-%d %H:%M:%S%z')
try_strptime($time_text, '%Y-%m-%d %H:%M:%S %Z')
try_strptime($time_text, '%Y %m %d')
try_strptime($time_text, '%Y%m%d')
try_strptime($time_text, '%H:%M:%S %p')
try_strptime($time_text, ' %Y-%m-%d ')
try_strptime($time_text, ['%H:%M', '%Y-%m-%d', '%c.%f'])
try_strptime($('2021 366' ; '2020 366' ; '2021 0' ; '2021 1'), '%Y %j')
try_strptime($('2021 53 7' ; '2020 53 1' ; '2021 0 1' ; '2021 1 0'), '%G %V %u')
try_strptime($('2021 53 6' ; '2023 0 0' ; '2024 0 1'), '%Y %W %w')
strftime('%Y', $distant_date)

-- Literals without a type
strftime(NULL, '%Y')
strftime($date, NULL)
strptime(NULL, ['%Y'])
date_part(NULL, $date)
date_trunc(NULL, $date)
date_diff('day', $date, NULL)
date_diff('day', '2020-01-01', $date)
age($timestamp, NULL)
time_bucket(NULL, $date)
$date + NULL
$span * NULL
INTERVAL '5'
