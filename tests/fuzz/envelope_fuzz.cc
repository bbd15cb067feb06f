// Fuzzes the envelope decoder with plain and encrypted datagrams. The decoded messages must be
// well-formed and bounded, and must round-trip through the encoder. The first byte selects the
// layers around the input.
#include <memory>
#include <vector>

#include "tests/fuzz/fuzz.h"
#include "wire/envelope.h"
#include "wire/extension.h"
#include "wire/log_messages.h"
#include "wire/sync.h"

namespace starling {
namespace {

constexpr std::size_t packet_bytes_max = 65'536;
constexpr std::size_t list_max = 512;

EnvelopeLimits small_envelope_limits() {
  EnvelopeLimits limits;
  limits.inflated_bytes_max = 1 << 15;
  limits.parts_max = 300;
  return limits;
}

Keyring one_key() {
  Keyring keyring;
  const std::array<std::byte, 16> raw{std::byte{0x2a}};
  CHECK(keyring.add(*AesKey::from(raw)));
  return keyring;
}

// Built once, because key schedules and buffers cost more than running one input.
struct EnvelopeBench {
  EnvelopeLimits limits = small_envelope_limits();
  std::vector<std::byte> workspace =
      std::vector<std::byte>(2 * EnvelopeDecoder::workspace_bytes(limits));
  EnvelopeDecoder envelope_decoder{limits, workspace};
  EnvelopeEncoder envelope_encoder;
  Cipher no_cipher{Keyring()};
  Cipher cipher{one_key()};
  std::vector<Bytes> parts = std::vector<Bytes>(list_max);
  std::vector<std::byte> packet = std::vector<std::byte>(2 * packet_bytes_max);
  std::vector<std::byte> again = std::vector<std::byte>(2 * packet_bytes_max);
};

// Adds the label and encryption to the input, without validation or compression.
Bytes seal(EnvelopeBench& bench, Bytes input, const EnvelopePolicy& policy, Cipher& cipher) {
  Writer out(bench.packet);
  encode_label(policy.label.label, out);
  const std::size_t sealed = cipher.seal(policy.encryption_version, Nonce{},
                                         as_bytes(policy.label.label), input, out.spare());
  CHECK(sealed == Cipher::sealed_size(policy.encryption_version, input.size()));
  out.advance(sealed);
  return out.written();
}

bool inside(Bytes part, Bytes whole) {
  return part.data() >= whole.data() && part.data() + part.size() <= whole.data() + whole.size();
}

void check_envelope(Bytes input) {
  static const auto bench = std::make_unique<EnvelopeBench>();
  const std::uint8_t choice = fuzz::take_byte(input);
  if (input.size() > packet_bytes_max / 2) return;
  EnvelopePolicy policy;
  policy.verify_incoming = (choice & 1) == 0;
  if ((choice & 2) != 0) policy.label.label = "blue";
  policy.encryption_version = (choice & 4) == 0 ? 1 : 0;
  Cipher& cipher = (choice & 8) == 0 ? bench->no_cipher : bench->cipher;
  const bool sealed = (choice & 24) == 24;
  const Bytes packet = sealed ? seal(*bench, input, policy, cipher) : input;

  bench->envelope_decoder.reset();
  const auto result = bench->envelope_decoder.decode_envelope(packet, policy, cipher, bench->parts);
  CHECK(result.parts <= bench->limits.parts_max);
  CHECK(result.parts > 0 || result.faulty || !input.empty());
  // The second decode uses the second half of the workspace, so the first results stay valid.
  for (std::size_t i = 0; i < result.parts; ++i) {
    const Bytes part = bench->parts[i];
    CHECK(!part.empty());
    CHECK(inside(part, packet) || inside(part, bench->workspace));
    const auto type = std::to_integer<unsigned>(part[0]);
    CHECK(type <= 5 || type == 8 || type == 11 || type == sync_message_type ||
          type == extension_message_type || type == log_message_type);
  }
  if (result.parts == 0) return;
  const Bytes part = bench->parts[result.parts - 1];
  const std::size_t wrapped = bench->envelope_encoder.datagram(part, (choice & 32) != 0, policy,
                                                               cipher, Nonce{}, bench->again);
  CHECK(wrapped > 0);
  std::array<Bytes, 2> unwrapped;
  const auto second = bench->envelope_decoder.decode_envelope(Bytes(bench->again).first(wrapped),
                                                              policy, cipher, unwrapped);
  CHECK(second.parts == 1 && !second.faulty);
  CHECK(equal(unwrapped[0], part));
}

}  // namespace
}  // namespace starling

FUZZ_TARGET(envelope, starling::check_envelope)
