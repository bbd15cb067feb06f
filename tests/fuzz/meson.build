# One program per parser: NAME_fuzz.cc, with its inputs in corpus/NAME. With GCC, a small driver
# runs a bounded number of seeded mutations as a test. With clang and -Dfuzzers=true, the targets
# are libFuzzer programs, and the "fuzzers" suite runs each for a few seconds:
#   CXX=clang++-19 meson setup build-fuzz -Dfuzzers=true
# Targets that link the whole agent are also in the "agent" suite, because rebuilding it takes minutes.

# These sources need no DPDK headers, so they are fuzzed wherever the tests are built.
frames = declare_dependency(dependencies: io,
  sources: files('../../io/dpdk/rtnetlink.cc'))
# Only the decoder's sources: the rest of the agent takes minutes to build.
decoding = declare_dependency(dependencies: [io, member, json, fmt, resolv],
  sources: files('../../agent/decode/decoder.cc', '../../agent/decode/frames.cc',
    '../../agent/decode/log_json.cc',
    '../../agent/decode/message_json.cc', '../../agent/decode/serf_json.cc', '../../agent/decode/tcp_flows.cc',
    '../../agent/decode/values.cc', '../../agent/dns/addresses.cc', '../../agent/dns/srv_lookup.cc'))
fuzz_targets = {
  'application_message': wire,
  'bench_messages': agent,
  'compound': wire,
  'config': agent,
  'decode': decoding,
  'direct_fragments': member,
  'dns_question': agent,
  'envelope': wire,
  'timed_envelope': wire,
  'etcd_response': journals,
  'fleet_messages': fleet,
  'frame': frames,
  'inbound_stream': core,
  'join_output': agent,
  'inspect_response': inspect,
  'journal_segment': journals,
  'keyring': agent,
  'label_crc': wire,
  'log_event': wire,
  'log_messages': wire,
  'lzw': wire,
  'kv_file': kv,
  'kv_messages': kv,
  'mdns': agent,
  'members_decoder': agent,
  'messages': wire,
  'node': node_support,
  'order_batch': order,
  'order_messages': order,
  'path_query': member,
  'policy': member,
  'push_pull': wire,
  'rpc_answers': agent,
  'rpc_session': agent,
  'extension': wire,
  'saved_state': declare_dependency(dependencies: core, sources: files('../../capi/saved_state.cc')),
  'serf_messages': wire,
  'serf_state': wire,
  'service': agent,
  'signed_command': member,
  'snapshot': agent,
  'stamp': wire,
  'sync': wire,
  'tag_expression': declare_dependency(dependencies: [member, re2]),
  'liveness': wire,
}
if get_option('fuzzers')
  fuzz_driver = []
  fuzz_link_arguments = ['-fsanitize=fuzzer']
else
  fuzz_driver = static_library('fuzz_driver', 'driver_main.cc', include_directories: root)
  fuzz_link_arguments = []
endif
foreach name, fuzzed : fuzz_targets
  fuzz_program = executable(name + '_fuzz', name + '_fuzz.cc', dependencies: fuzzed,
    link_with: fuzz_driver, link_args: fuzz_link_arguments)
  fuzz_corpus = meson.current_source_dir() / 'corpus' / name
  if get_option('fuzzers')
    # New inputs go to the build directory; the corpus in the source tree is read-only.
    # Meson would count libFuzzer's default crash exit code, 77, as a skipped test.
    fuzz_suites = fuzzed in [agent, inspect] ? ['fuzzers', 'agent'] : ['fuzzers']
    test('fuzzers_' + name, fuzz_program, suite: fuzz_suites, timeout: 120, args: [
      '-max_total_time=5', '-max_len=4096', '-create_missing_dirs=1', '-error_exitcode=1',
      meson.current_build_dir() / 'found' / name, fuzz_corpus])
  else
    test('fuzz_' + name, fuzz_program, suite: 'fuzz',
      args: [fuzz_corpus, '--runs', '20000', '--seconds', '2'])
  endif
endforeach
