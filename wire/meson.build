# xxHash is used as a header-only library.
xxhash = dependency('libxxhash').partial_dependency(compile_args: true, includes: true)
openssl = dependency('libcrypto')

wire_sources = files(
  'aead_openssl.cc',
  'base/check.cc',
  'base/types.cc',
  'compound.cc',
  'digest_summary.cc',
  'ed25519.cc',
  'envelope.cc',
  'extension.cc',
  'keyring.cc',
  'label.cc',
  'log_event.cc',
  'log_messages.cc',
  'lzw.cc',
  'messages.cc',
  'meta_trailer.cc',
  'msgpack.cc',
  'order_batch.cc',
  'ping_payload.cc',
  'push_pull.cc',
  'serf_answers.cc',
  'serf_messages.cc',
  'serf_queries.cc',
  'serf_state.cc',
  'stamp.cc',
  'sync_records.cc',
  'tags.cc',
  'timed_envelope.cc',
  'value_scanner.cc',
)
wire_lib = static_library('starling_wire', wire_sources, include_directories: root,
  dependencies: [openssl], cpp_args: engine_arguments, override_options: simulated_options)

# The files that select a cipher and a CRC implementation are compiled twice. The programs and the shared library use
# ipsec-mb and ISA-L, which are faster. By default the static library does not, because they add 13 MB.
backend_sources = files('aead.cc', 'crc.cc')
portable_backends_lib = static_library('starling_portable_backends', backend_sources, include_directories: root,
  dependencies: [openssl], cpp_args: engine_arguments, override_options: simulated_options + 'unity=off')

only_portable = not get_option('agent') and not get_option('accelerated_library')
backend_arguments = []
# Debian's libipsec-mb-dev has no pkg-config file.
ipsec_mb = cpp.find_library('IPSec_MB', has_headers: 'intel-ipsec-mb.h',
  required: get_option('ipsec_mb').disable_auto_if(only_portable))
if ipsec_mb.found()
  backend_sources += files('aead_ipsec_mb.cc')
  backend_arguments += '-DSTARLING_HAVE_IPSEC_MB'
endif
isal = dependency('libisal', required: get_option('isal').disable_auto_if(only_portable))
if isal.found()
  backend_arguments += '-DSTARLING_ISAL'
endif
backends_lib = portable_backends_lib
if backend_arguments.length() > 0
  backends_lib = static_library('starling_backends', backend_sources, include_directories: root,
    dependencies: [openssl, ipsec_mb, isal], cpp_args: engine_arguments + backend_arguments,
    # One unit, so that the compiler can inline the backend into Cipher.
    override_options: simulated_options + ['unity=on', 'unity_size=4'])
endif
wire = declare_dependency(link_with: [wire_lib, backends_lib], include_directories: root, dependencies: [openssl])
