# Sequencer journals. Unlike the rest of order/, these use threads, files and connections.
libcurl = dependency('libcurl')
order_json = dependency('nlohmann_json')
journals_lib = static_library('starling_journals', files(
    'etcd_client.cc',
    'etcd_store.cc',
    'file_store.cc',
    'journal_thread.cc',
    'segment.cc',
  ), include_directories: root, dependencies: [order, io, libcurl, order_json, openssl])
journals = declare_dependency(link_with: journals_lib, include_directories: root,
  dependencies: [order, io, libcurl, order_json])
