# Cells, bridges and directories, on top of member::Member. Not part of libstarling.
fleet_lib = static_library('starling_fleet',
  files('calls.cc', 'cell_list.cc', 'channels.cc', 'event_relay.cc', 'feed_server.cc', 'messages.cc', 'placement.cc',
    'request_server.cc', 'requests.cc', 'roster.cc', 'topology.cc', 'view.cc'),
  dependencies: [member, order], override_options: simulated_options)
fleet = declare_dependency(link_with: fleet_lib, dependencies: [member, order])
