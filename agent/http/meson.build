# Optional: without it, the agent reports an error when it is configured to listen for HTTP.
microhttpd = dependency('libmicrohttpd', version: '>=0.9.71', required: get_option('http'))
http_sources = files(
  'access.cc',
  'actions.cc',
  'agent_pages.cc',
  'event_stream.cc',
  'exchange.cc',
  'kv_routes.cc',
  'member_json.cc',
  'member_map.cc',
  'member_pages.cc',
  'metrics_page.cc',
  'order_metrics.cc',
  'order_routes.cc',
  'routes.cc',
  'topics.cc',
  'member_cursor.cc',
  microhttpd.found() ? 'server.cc' : 'no_server.cc',
)
