// Fuzzes LZW, using the input both as a compressed stream and as plaintext. Results must not depend
// on chunk boundaries, and encoding must round-trip. The first byte selects the chunk sizes.
#include <memory>
#include <optional>
#include <vector>

#include "tests/fuzz/fuzz.h"
#include "wire/lzw.h"

namespace starling {
namespace {

constexpr std::size_t output_bytes_max = 65'536;

const std::unique_ptr<LzwDecoder> decoder = std::make_unique<LzwDecoder>();
const std::unique_ptr<LzwEncoder> encoder = std::make_unique<LzwEncoder>();

// The decoded bytes or the fault.
struct DecodeResult {
  std::vector<std::byte> text;
  std::optional<WireFault> fault;
  bool operator==(const DecodeResult&) const = default;
};

DecodeResult decode_whole(Bytes input) {
  DecodeResult outcome;
  outcome.text.resize(output_bytes_max);
  const auto size = lzw_decode(*decoder, input, outcome.text);
  if (size) {
    outcome.text.resize(*size);
  } else {
    outcome = {{}, size.error().fault};
  }
  return outcome;
}

DecodeResult decode_in_pieces(Bytes input, std::uint8_t seed) {
  fuzz::ChunkSizes sizes(seed);
  DecodeResult outcome;
  std::vector<std::byte> text;
  decoder->reset();
  for (;;) {
    const std::size_t input_bytes = std::min(sizes.next(), input.size());
    std::vector<std::byte> buffer(std::min(sizes.next(), output_bytes_max - text.size()));
    const auto step = decoder->decode(input.first(input_bytes), buffer);
    if (!step) return {{}, step.error().fault};
    CHECK(step->consumed <= input_bytes && step->produced <= buffer.size());
    text.insert(text.end(), buffer.begin(), buffer.begin() + static_cast<long>(step->produced));
    input = input.subspan(step->consumed);
    if (step->done) return {text, std::nullopt};
    if (text.size() == output_bytes_max && decoder->needs_space()) {
      const auto again = decoder->decode({}, {});
      return {{}, again ? WireFault::too_large : again.error().fault};
    }
    if (input.empty() && !decoder->needs_space()) return {{}, WireFault::truncated};
  }
}

std::vector<std::byte> encode_whole(Bytes input) {
  std::vector<std::byte> output(LzwEncoder::bound(input.size()));
  const std::size_t size = lzw_encode(*encoder, input, output);
  CHECK(size > 0);
  output.resize(size);
  return output;
}

std::vector<std::byte> encode_in_pieces(Bytes input, std::uint8_t seed) {
  fuzz::ChunkSizes sizes(seed);
  std::vector<std::byte> output;
  encoder->reset();
  for (;;) {
    const std::size_t input_bytes = std::min(sizes.next(), input.size());
    std::vector<std::byte> buffer(sizes.next());
    const auto step =
        encoder->encode(input.first(input_bytes), buffer, input_bytes == input.size());
    CHECK(step.consumed <= input_bytes && step.produced <= buffer.size());
    CHECK(step.done || step.consumed + step.produced > 0 || input_bytes == 0);
    output.insert(output.end(), buffer.begin(), buffer.begin() + static_cast<long>(step.produced));
    CHECK(output.size() <= output_bytes_max);
    input = input.subspan(step.consumed);
    if (step.done) return output;
  }
}

void check_lzw(Bytes input) {
  const std::uint8_t seed = fuzz::take_byte(input);
  CHECK(decode_in_pieces(input, seed) == decode_whole(input));
  if (input.size() > output_bytes_max / 2) return;
  const std::vector<std::byte> encoded = encode_whole(input);
  CHECK(encode_in_pieces(input, seed) == encoded);
  const DecodeResult back = decode_whole(encoded);
  CHECK(!back.fault);
  CHECK(equal(back.text, input));
}

}  // namespace
}  // namespace starling

FUZZ_TARGET(lzw, starling::check_lzw)
