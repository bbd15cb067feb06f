core_sources += files(
  'append.cc',
  'deliver.cc',
  'flow_control.cc',
  'log_table.cc',
  'messages.cc',
  'packet_store.cc',
  'receive.cc',
  'relay.cc',
  'repair.cc',
  'reports.cc',
  'sender_logs.cc',
  'serf_copies.cc',
  'state.cc',
  'tree_table.cc',
)
core_control_sources += files(
  'heads.cc',
  'tree_rows.cc',
)
