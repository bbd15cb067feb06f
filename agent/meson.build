fmt = dependency('fmt')
libcurl = dependency('libcurl')
ldns = dependency('ldns')
re2 = dependency('re2')
nlohmann_json = dependency('nlohmann_json')
resolv = meson.get_compiler('cpp').find_library('resolv')  # part of the C library

agent_arguments = ['-DSTARLING_VERSION="@0@"'.format(meson.project_version())]
agent_sources = files(
  'agent.cc',
  'engine_settings.cc',
  'ordered_broadcast.cc',
  'event_router.cc',
  'join_manager.cc',
  'stats_poller.cc',
  'agent_backend.cc',
  'base/container_limits.cc',
  'base/histogram.cc',
  'base/humanize.cc',
  'base/file_saver.cc',
  'base/flags.cc',
  'base/json_lines.cc',
  'base/bounded_regex.cc',
  'base/service_manager.cc',
  'base/text_file.cc',
  'cluster/engine_runner.cc',
  'cluster/event_trace.cc',
  'cluster/single_event.cc',
  'cluster/hosting.cc',
  'cluster/journal_factory.cc',
  'cluster/kv_manager.cc',
  'cluster/ordered_requests.cc',
  'cluster/path_query.cc',
  'cluster/process_watch.cc',
  'config/changes.cc',
  'config/config.cc',
  'config/listen_socket.cc',
  'config/event_rules.cc',
  'config/file.cc',
  'config/hosted_members.cc',
  'config/journal_options.cc',
  'config/keyring_file.cc',
  'config/shard_choice.cc',
  'config/node_addresses.cc',
  'config/option_types.cc',
  'config/acceptor.cc',
  'config/services.cc',
  'config/tag_space.cc',
  'config/tags_file.cc',
  'dns/addresses.cc',
  'dns/codec.cc',
  'dns/mdns.cc',
  'dns/message.cc',
  'dns/resolver.cc',
  'dns/srv_lookup.cc',
  'events/backpressure.cc',
  'events/event.cc',
  'events/filter.cc',
  'events/handlers.cc',
  'events/ordered_handlers.cc',
  'events/delayed_events.cc',
  'events/path_log.cc',
  'events/pipeline.cc',
  'events/script.cc',
  'events/shell.cc',
  'log/log.cc',
  'log/async_output.cc',
  'log/syslog.cc',
  'loop/event_loop.cc',
  'loop/signals.cc',
  'members/accusations.cc',
  'members/degraded_paths.cc',
  'members/explain.cc',
  'members/filter.cc',
  'members/history.cc',
  'members/name_search.cc',
  'members/service_tag.cc',
  'metrics/burst_counter.cc',
  'metrics/meter.cc',
  'metrics/metrics.cc',
  'metrics/stats_history.cc',
  'metrics/stats_sink.cc',
  'metrics/top_stats.cc',
  'metrics/transport_monitor.cc',
  'rpc/members_decoder.cc',
  'rpc/messages.cc',
  'rpc/order_messages.cc',
  'rpc/server.cc',
  'rpc/session.cc',
  'rpc/streams.cc',
  'rpc/auth_throttle.cc',
  'access/eviction.cc',
  'access/privileges.cc',
  'access/tokens.cc',
  'snapshot/file.cc',
  'snapshot/recovery.cc',
  'snapshot/rejoin.cc',
  'snapshot/snapshot.cc',
  'snapshot/writer.cc',
  'cluster/join_commands.cc',
  'log/printer.cc',
  'members/cell_report.cc',
)
agent_lib = static_library('starling_agent', agent_sources, include_directories: root,
  dependencies: [io, fleet, member_services, journals, fmt, re2, nlohmann_json, ldns, resolv], cpp_args: agent_arguments)

# Separate libraries keep rebuilds small after a server change: unity builds compile 8 files as one.
subdir('bench')
subdir('http')
subdir('web')
servers_lib = static_library('starling_servers', files('servers.cc', 'health.cc'), http_sources, page_source,
  'limits/limit_monitor.cc', 'limits/limit_table.cc',
  include_directories: root, dependencies: [io, order, fmt, re2, nlohmann_json, microhttpd, libcurl],
  cpp_args: agent_arguments)
discovery_lib = static_library('starling_discovery',
  'discovery/address_index.cc',
  'discovery/case_index.cc',
  'discovery/check_probe.cc',
  'discovery/contact_monitor.cc',
  'discovery/discovery.cc',
  'discovery/dns_answer.cc',
  'discovery/dns_message.cc',
  'discovery/dns_server.cc',
  'discovery/row_set.cc',
  'discovery/service_checks.cc',
  'discovery/service_index.cc',
  'discovery/service_pages.cc',
  include_directories: root, dependencies: [io, fmt, nlohmann_json, libcurl])
cells_lib = static_library('starling_cells',
  'cells/assignment.cc',
  'cells/backbone.cc',
  'cells/cells.cc',
  'cells/directories.cc',
  'cells/dns_lookup.cc',
  'cells/http_lookup.cc',
  'cells/member_lookup.cc',
  include_directories: root, dependencies: [io, fleet, fmt, re2, nlohmann_json])
agent = declare_dependency(link_with: [agent_lib, cells_lib, servers_lib, discovery_lib, load_lib], include_directories: root,
  dependencies: [io, fleet, member_services, journals, libcurl, fmt, re2, nlohmann_json, ldns, resolv, microhttpd],
  compile_args: agent_arguments)

subdir('decode')
subdir('inspect')
subdir('render')
subdir('cli')

# Defined here so that the program is build/agent/starling, with the module that it loads beside it.
dpdk_module = []
if libdpdk.found()
  dpdk_module = [shared_module('starling_dpdk', link_whole: io_libraries, link_with: [io_lib],
    dependencies: [core, threads, libdpdk_to_link],
    install: true, install_dir: get_option('libdir') / 'starling')]
endif
starling_program = executable('starling', 'cli/main.cc', dependencies: [cli], link_depends: dpdk_module, install: true)
