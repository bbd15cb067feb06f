#include "core/stream/inbound.h"

#include <algorithm>
#include <utility>

#include "wire/base/check.h"

namespace starling {
namespace {

constexpr std::byte encrypt_marker{static_cast<std::uint8_t>(MessageType::encrypt)};
constexpr std::byte compress_marker{static_cast<std::uint8_t>(MessageType::compress)};
constexpr std::size_t frame_prefix_bytes = sizeof(SealedPrefix);

// Shifts `piece` into the end of `tail`.
void keep_last(MutableBytes tail, Bytes piece) {
  const std::size_t count = std::min(tail.size(), piece.size());
  std::shift_left(tail.begin(), tail.end(), static_cast<std::ptrdiff_t>(count));
  std::ranges::copy(piece.last(count), tail.last(count).begin());
}

}  // namespace

InboundStream::InboundStream(const InboundLimits& limits, const EnvelopePolicy& policy,
                             Cipher& cipher, const InboundMemory& memory)
    : limits_(limits),
      policy_(&policy),
      cipher_(&cipher),
      input_(memory.input),
      step_bytes_(memory.window.size()),
      message_({limits.push_pull, limits.user_message_bytes_max}, memory.carry),
      compress_(limits.inflated_bytes_max, memory.carry, memory.window) {
  CHECK(limits.plain_bytes_max > 0);
}

void InboundStream::reset(bool accepted) {
  message_.reset();
  compress_.reset();
  envelope_ = {};
  label_bytes_ = 0;
  frame_header_bytes_ = 0;
  frame_bytes_ = 0;
  input_.clear();
  bytes_left_ = limits_.plain_bytes_max;
  stage_ = accepted ? Stage::label : Stage::layer;
  nothing_yet_ = true;
  error_response_ = false;
}

Decoded<StreamProgress> InboundStream::append(Bytes chunk) {
  nothing_yet_ = nothing_yet_ && chunk.empty();
  while (!chunk.empty() && stage_ < Stage::done) {
    switch (stage_) {
      case Stage::label:
        read_label(chunk);
        break;
      case Stage::layer:
        choose_layer(chunk);
        break;
      case Stage::frame_header:
        read_frame_header(chunk);
        break;
      case Stage::frame:
        chunk = chunk.first(std::min(chunk.size(), frame_bytes_ - input_.size()));
        keep_last(tail_, chunk);
        input_.push(std::exchange(chunk, {}));
        break;
      default:
        if (frame_bytes_ == 0) input_.push(chunk);
        chunk = {};
        break;
    }
  }
  if (input_.overflowed()) fail({"stream", "", WireFault::no_space, 0}, false);
  return progress();
}

bool InboundStream::has_work() const {
  if (stage_ == Stage::frame) return input_.size() == frame_bytes_;
  return stage_ < Stage::done && (!input_.empty() || compress_.has_output());
}

Decoded<StreamProgress> InboundStream::step(InboundSink& sink) {
  CHECK(has_work());
  if (stage_ == Stage::frame) open_frame();
  if (stage_ == Stage::decrypt) decrypt_block();
  if (stage_ == Stage::compressed || stage_ == Stage::message) read_plain(sink);
  return progress();
}

Decoded<StreamProgress> InboundStream::feed(Bytes chunk, InboundSink& sink) {
  Decoded<Progress> result = append(chunk);
  while (has_work()) result = step(sink);
  return result;
}

Decoded<StreamProgress> InboundStream::progress() {
  if (stage_ >= Stage::done) input_.clear();
  switch (stage_) {
    case Stage::done:
      return Progress::done;
    case Stage::refused:
      return Progress::refused;
    case Stage::failed:
      return std::unexpected(error_);
    default:
      return Progress::more;
  }
}

Decoded<StreamProgress> InboundStream::finish() {
  if (stage_ == Stage::failed) return std::unexpected(error_);
  if (stage_ == Stage::refused) return Progress::refused;
  if (stage_ == Stage::done || nothing_yet_) return Progress::done;
  fail({"stream", "", WireFault::truncated, 0}, false);
  return std::unexpected(error_);
}

// Reads byte by byte, which is cheap: a label header has at most 257 bytes, once per connection.
void InboundStream::read_label(Bytes& chunk) {
  label_[label_bytes_] = chunk[0];
  const auto label = inspect_stream_label(Bytes(label_).first(label_bytes_ + 1), policy_->label);
  if (!label) return fail(label.error(), false);
  if (label->complete) stage_ = Stage::layer;
  // Without a header the byte belongs to the message.
  if (label->complete && label->header_bytes == 0) return;
  ++label_bytes_;
  chunk = chunk.subspan(1);
}

void InboundStream::choose_layer(Bytes& chunk) {
  if (chunk[0] == encrypt_marker) {
    if (!cipher_->enabled()) return fail({"encryption", "", WireFault::no_key, 0}, true);
    stage_ = Stage::frame_header;
    return;
  }
  if (cipher_->enabled() && policy_->verify_incoming) {
    return fail({"encryption", "", WireFault::not_encrypted, 0}, true);
  }
  chunk = chunk.subspan(begin_plain(chunk[0]));
}

void InboundStream::read_frame_header(Bytes& chunk) {
  if (frame_header_bytes_ > 0) {
    frame_bytes_ = (frame_bytes_ << 8) | std::to_integer<std::uint32_t>(chunk[0]);
  }
  chunk = chunk.subspan(1);
  if (++frame_header_bytes_ < FrameHeader::size) return;
  if (frame_bytes_ > limits_.frame_bytes_max) {
    return fail({"encryption", "length", WireFault::too_large, 1}, true);
  }
  if (frame_bytes_ < encrypt_overhead_v1) {
    return fail({"encryption", "length", WireFault::truncated, 1}, true);
  }
  stage_ = Stage::frame;
}

void InboundStream::open_frame() {
  const MutableBytes first = input_.front();
  input_.pop(frame_prefix_bytes);
  bytes_left_ = frame_bytes_ - encrypt_overhead_v1;
  if (first.size() == frame_bytes_) {
    const auto plain =
        cipher_->open(first, frame_header().associated(), input_.front(bytes_left_), &envelope_);
    return plain ? accept_frame(plain->size()) : fail(plain.error(), true);
  }
  SealedPrefix prefix;
  SealedSuffix suffix;
  std::ranges::copy(first.first(prefix.size()), prefix.begin());
  std::ranges::copy(Bytes(tail_).last(suffix.size()), suffix.begin());
  const auto begun = cipher_->begin_open(prefix, suffix, frame_header().associated());
  if (!begun) return fail(begun.error(), true);
  next_block_ = input_.first_block();
  stage_ = Stage::decrypt;
}

void InboundStream::decrypt_block() {
  const MutableBytes piece =
      next_block_->bytes.first(std::min(next_block_->bytes.size(), bytes_left_));
  cipher_->update(piece);
  keep_last(tail_, piece);
  next_block_ = next_block_->next;
  bytes_left_ -= piece.size();
  if (bytes_left_ > 0) return;

  next_block_ = input_.first_block();
  bytes_left_ = frame_bytes_ - encrypt_overhead_v1;
  const Decoded<bool> authentic = cipher_->end_pass(frame_header().associated());
  if (!authentic) return fail(authentic.error(), true);
  if (!*authentic) return;
  const auto padding =
      cipher_->end_open(Bytes(tail_).last(Cipher::tail_bytes(bytes_left_)), envelope_);
  return padding ? accept_frame(bytes_left_ - *padding) : fail(padding.error(), true);
}

void InboundStream::accept_frame(std::size_t plain_bytes) {
  if (const auto rejected = filter_.check(envelope_)) return fail(*rejected, true);
  bytes_left_ = plain_bytes;
  input_.pop(begin_plain(input_.front()[0]));
}

std::size_t InboundStream::begin_plain(std::byte type) {
  stage_ = type == compress_marker ? Stage::compressed : Stage::message;
  if (stage_ == Stage::message) return 0;
  --bytes_left_;
  return 1;
}

void InboundStream::read_plain(InboundSink& sink) {
  const bool compressed = stage_ == Stage::compressed;
  const Bytes piece = input_.front(std::min(step_bytes_, bytes_left_));
  Bytes rest = piece;
  const auto result = compressed ? compress_.feed(rest, message_, sink)
                                 : message_.feed(std::exchange(rest, {}), sink);
  input_.pop(piece.size() - rest.size());
  bytes_left_ -= piece.size() - rest.size();
  if (!result) return fail(result.error(), compressed && !compress_.failed_in_message());
  if (*result == Progress::done) stage_ = Stage::done;
  if (*result == Progress::refused) stage_ = Stage::refused;
  // In a frame, the tag follows the permitted bytes.
  if (*result == Progress::more && bytes_left_ == 0 && !input_.empty() && !compress_.has_output())
    fail({"stream", "", frame_bytes_ > 0 ? WireFault::truncated : WireFault::too_large, 0},
         compressed);
}

void InboundStream::fail(const WireError& error, bool respond) {
  error_ = error;
  error_response_ = respond;
  stage_ = Stage::failed;
}

}  // namespace starling
