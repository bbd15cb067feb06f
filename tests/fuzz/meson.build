# One program with a target per parser: NAME_fuzz.cc, with its inputs in corpus/NAME. By default, a small driver runs a
# bounded number of seeded mutations as a test. With clang and -Dfuzzers=true, libFuzzer is the driver, and the "fuzzers"
# suite runs each target for a few seconds.
fuzz_targets = [
  'application_message',
  'bench_messages',
  'compound',
  'config',
  'decode',
  'dns_question',
  'envelope',
  'etcd_response',
  'extension',
  'fleet_messages',
  'fragments',
  'frame',
  'inbound_stream',
  'inspect_response',
  'join_output',
  'journal_segment',
  'keyring',
  'kv_file',
  'kv_messages',
  'label_crc',
  'liveness',
  'log_event',
  'log_messages',
  'lzw',
  'mdns',
  'members_decoder',
  'messages',
  'node',
  'order_batch',
  'order_messages',
  'path_query',
  'policy',
  'push_pull',
  'rpc_answers',
  'rpc_session',
  'saved_runs',
  'saved_state',
  'serf_messages',
  'serf_state',
  'service',
  'signed_command',
  'snapshot',
  'stamp',
  'sync',
  'tag_expression',
  'timed_envelope',
  'unread_events',
]
fuzz_sources = ['fuzz.cc', get_option('fuzzers') ? [] : 'driver_main.cc']
foreach name : fuzz_targets
  fuzz_sources += name + '_fuzz.cc'
endforeach
fuzz_program = executable('fuzz', fuzz_sources, dependencies: [cli, test_support], link_with: [capi_lib, subset_lib, rtnetlink_lib],
  include_directories: public_include, link_args: get_option('fuzzers') ? '-fsanitize=fuzzer' : [])

foreach name : fuzz_targets
  corpus = meson.current_source_dir() / 'corpus' / name
  if get_option('fuzzers')
    # New inputs go to the build directory; the corpus in the source tree is read-only.
    # Meson would count libFuzzer's default crash exit code, 77, as a skipped test.
    test('fuzzers_' + name, fuzz_program, suite: 'fuzzers', timeout: 120, args: [
      '--target=' + name, '-max_total_time=5', '-max_len=4096', '-create_missing_dirs=1', '-error_exitcode=1',
      meson.current_build_dir() / 'found' / name, corpus])
  else
    test('fuzz_' + name, fuzz_program, suite: 'fuzz',
      args: ['--target=' + name, corpus, '--runs', '20000', '--seconds', '2'])
  endif
endforeach
