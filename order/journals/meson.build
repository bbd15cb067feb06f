# Sequencer journals. Unlike the rest of order/, these use threads, files and connections.
# protozero consists of headers only.
journals_dependencies = [io, openssl, dependency('libssl'), dependency('libnghttp2')]
journals_lib = static_library('starling_journals', files(
    'etcd_client.cc',
    'etcd_messages.cc',
    'etcd_store.cc',
    'file_store.cc',
    'grpc_connection.cc',
    'journal_thread.cc',
    'record_chain.cc',
    'segment.cc',
  ), include_directories: root, dependencies: journals_dependencies)
journals = declare_dependency(link_with: journals_lib, include_directories: root,
  dependencies: journals_dependencies)
