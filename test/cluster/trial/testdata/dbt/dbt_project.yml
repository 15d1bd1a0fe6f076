name: trial
profile: shop
flags:
  send_anonymous_usage_stats: false
models:
  trial:
    +materialized: streaming_view
