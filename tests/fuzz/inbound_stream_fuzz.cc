// Fuzzes InboundStream with plain and encrypted streams. The result must not depend on chunk
// boundaries. The first byte selects the chunk sizes, the second the layers around the input.
#include <memory>
#include <vector>

#include "core/stream/inbound.h"
#include "tests/fuzz/fuzz.h"
#include "tests/support/stream_buffers.h"

namespace starling {
namespace {

constexpr std::size_t inbound_item_bytes_max = 600;

// A sink that re-encodes every item it receives.
class InboundEcho : public InboundSink {
 public:
  bool on_push_pull_header(const PushPullHeader& header) override {
    return append(header, SignedStyle::signed_form);
  }
  bool on_node(const NodeState& state) override { return append(state); }
  bool on_user_state(Bytes part) override { return append_bytes(part); }
  bool on_user_message_header(const UserHeader& header) override {
    return append(header, SignedStyle::signed_form);
  }
  bool on_user_bytes(Bytes part) override { return append_bytes(part); }
  bool on_ping(const Ping& ping) override { return append(ping); }
  bool on_ack(const Ack& ack) override { return append(ack); }
  bool on_error_message(const ErrorMessage& message) override { return append(message); }
  bool on_liveness_hello(const LivenessHello& message) override { return append(message); }

  std::vector<std::byte> encoded;

 private:
  template <class Part, class... Style>
  bool append(const Part& part, Style... style) {
    std::array<std::byte, inbound_item_bytes_max + Scratch::bytes_max + 256> buffer;
    Writer out(buffer);
    encode(part, out, style...);
    CHECK(out.ok());
    return append_bytes(out.written());
  }
  bool append_bytes(Bytes bytes) {
    CHECK(!bytes.empty());
    encoded.insert(encoded.end(), bytes.begin(), bytes.end());
    return true;
  }
};

InboundLimits small_limits() {
  InboundLimits limits;
  limits.frame_bytes_max = 1 << 14;
  limits.inflated_bytes_max = 1 << 15;
  limits.plain_bytes_max = 1 << 14;
  limits.user_message_bytes_max = 5000;
  limits.push_pull.user_state_bytes_max = 5000;
  return limits;
}

Keyring inbound_keyring() {
  Keyring keyring;
  const std::array<std::byte, 16> raw{std::byte{0x2a}};
  CHECK(keyring.add(*AesKey::from(raw)));
  return keyring;
}

// Built once, because key schedules and buffers cost more than running one input.
struct InboundBench {
  InboundLimits limits = small_limits();
  EnvelopePolicy policy;
  test::StreamBuffers input{8 << 20};
  std::vector<std::byte> carry = std::vector<std::byte>(inbound_item_bytes_max);
  std::vector<std::byte> window = std::vector<std::byte>(64);
  Cipher no_cipher{Keyring()};
  Cipher cipher{inbound_keyring()};
  InboundStream plain{limits, policy, no_cipher, {input.pool, carry, window}};
  InboundStream keyed{limits, policy, cipher, {input.pool, carry, window}};
};

struct InboundResult {
  std::vector<std::byte> delivered;
  bool good = true;
  StreamProgress progress = StreamProgress::more;
  bool sends_error = false;
  WireFault fault{};
  bool operator==(const InboundResult&) const = default;
};

template <class NextSize>
InboundResult feed(InboundStream& stream, bool accepted, Bytes input, NextSize&& next_size) {
  stream.reset(accepted);
  InboundEcho echo;
  const bool empty_input = input.empty();
  auto progress = stream.feed({}, echo);
  while (!input.empty() && progress) {
    const Bytes chunk = input.first(std::min<std::size_t>(next_size(), input.size()));
    input = input.subspan(chunk.size());
    // A temporary copy: the stream must not keep a view of a chunk after the call.
    const std::vector<std::byte> copy(chunk.begin(), chunk.end());
    progress = stream.feed(copy, echo);
  }
  InboundResult outcome{.delivered = echo.encoded, .good = progress.has_value()};
  if (progress) {
    outcome.progress = *progress;
  } else {
    outcome.sends_error = stream.needs_error_response();
    outcome.fault = progress.error().fault;
  }
  const auto finished = stream.finish();
  const bool complete = progress && (empty_input || *progress != StreamProgress::more);
  CHECK(finished.has_value() == complete);
  return outcome;
}

// Encrypts the input into a frame, as a malicious peer that holds the key could.
std::vector<std::byte> sealed(InboundBench& bench, Bytes input) {
  const std::size_t size = Cipher::sealed_size(1, input.size());
  const FrameHeader header(static_cast<std::uint32_t>(size), bench.policy.label.label);
  std::vector<std::byte> frame(FrameHeader::size + size);
  std::ranges::copy(header.bytes(), frame.begin());
  CHECK(bench.cipher.seal(1, Nonce{}, header.associated(), input,
                          MutableBytes(frame).subspan(FrameHeader::size)) == size);
  return frame;
}

void check_inbound_stream(Bytes input) {
  static const auto bench = std::make_unique<InboundBench>();
  fuzz::ChunkSizes sizes(fuzz::take_byte(input));
  const std::uint8_t choice = fuzz::take_byte(input);
  const bool accepted = (choice & 1) == 0;
  bench->policy.verify_incoming = (choice & 2) == 0;
  bench->policy.label.label = (choice & 4) == 0 ? "" : "blue";
  InboundStream& stream = (choice & 8) == 0 ? bench->plain : bench->keyed;
  std::vector<std::byte> frame;
  if ((choice & 24) == 24) {
    frame = sealed(*bench, input);
    input = frame;
  }
  const InboundResult whole = feed(stream, accepted, input, [] { return SIZE_MAX; });
  CHECK(feed(stream, accepted, input, [&] { return sizes.next(); }) == whole);
}

}  // namespace
}  // namespace starling

FUZZ_TARGET(inbound_stream, starling::check_inbound_stream)
