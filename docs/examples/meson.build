# Examples of embedding starling. They also run as tests if tests are enabled.
# tests/interop/library_examples.py builds and runs all of managed/ against an installation.
executable('managed_member', files('managed/member.cc'), dependencies: capi, build_by_default: false)
# Tested in mixed clusters by tests/interop/embedded.py.
executable('appliance', files('appliance.c'), dependencies: capi)
if libdpdk.found()
  dpdk_loop = executable('dpdk_loop', files('dpdk_loop.cc'), dependencies: [capi_static, libdpdk,
    cpp.find_library('rte_net_ring')])
  if get_option('tests')
    test('example_dpdk_loop', dpdk_loop, suite: 'examples',
      args: ['--no-huge', '--no-shconf', '--no-pci', '--no-telemetry', '-m', '64', '-l', '0', '--', '1'])
  endif
  dpdk_balancer = executable('dpdk_balancer', files('dpdk_balancer.cc'), dependencies: [capi_static, libdpdk,
    cpp.find_library('rte_net_ring')])
  if get_option('tests')
    test('example_dpdk_balancer_alone', dpdk_balancer, suite: 'examples', timeout: 120,
      args: ['--no-huge', '--no-shconf', '--no-pci', '--no-telemetry', '-m', '64', '-l', '0', '--', '5'])
    # Not parallel: a member starved of CPU is marked failed.
    test('example_dpdk_balancer', python, suite: 'examples', timeout: 240,
      is_parallel: false,
      args: [files('dpdk_balancer_test.py'), starling_program, dpdk_balancer])
  endif
endif
memberlist_example = executable('memberlist', files('memberlist.c'), dependencies: [capi, dependency('threads')])
if get_option('tests')
  test('example_memberlist', python, suite: 'examples', timeout: 600,
    is_parallel: false, args: [files('../../tests/lib/c/memberlist_test.py'), memberlist_example])
endif
