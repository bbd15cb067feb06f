xxhash = dependency('libxxhash')
openssl = dependency('libcrypto')

wire_sources = files(
  'base/check.cc',
  'base/types.cc',
  'compound.cc',
  'crc.cc',
  'label.cc',
  'lzw.cc',
  'messages.cc',
  'msgpack.cc',
  'push_pull.cc',
  'value_scanner.cc',
)
wire_sources += files(
  'aead.cc',
  'aead_openssl.cc',
  'envelope.cc',
  'keyring.cc',
  'ping_payload.cc',
  'extension.cc',
  'serf_answers.cc',
  'serf_messages.cc',
  'serf_queries.cc',
  'serf_state.cc',
  'order_batch.cc',
  'stamp.cc',
  'digest_summary.cc',
  'sync.cc',
  'sync_records.cc',
  'tags.cc',
  'liveness.cc',
  'log_event.cc',
  'log_messages.cc',
)

# Debian's libipsec-mb-dev has no pkg-config file. The library is optional; OpenSSL is the slower fallback.
ipsec_mb = meson.get_compiler('cpp').find_library('IPSec_MB', required: false,
  has_headers: 'intel-ipsec-mb.h')
aead_arguments = []
if ipsec_mb.found()
  wire_sources += files('aead_ipsec_mb.cc')
  aead_arguments = ['-DSTARLING_HAVE_IPSEC_MB']
endif

# CRC-32: ISA-L is several times faster than zlib and gives the same values.
isal = dependency('libisal', required: false)
if isal.found()
  crc_library = isal
  crc_arguments = ['-DSTARLING_ISAL']
else
  crc_library = dependency('zlib')
  crc_arguments = []
endif
wire_lib = static_library('starling_wire', wire_sources, include_directories: root,
  dependencies: [openssl, ipsec_mb, crc_library], cpp_args: engine_arguments + aead_arguments + crc_arguments,
  override_options: simulated_options)
wire = declare_dependency(link_with: wire_lib, include_directories: root, dependencies: [openssl])
