// InboundStream: incrementally decodes one message from a stream, through the label, encryption and
// compression layers. protocol/memberlist sections 5, 6.10, 6.11 and 21.
//
// Takes chunks of any size and delivers items to a sink. It buffers only an item that spans chunks,
// and an encrypted frame, which must be authenticated in full before any of it is used. Performs no
// I/O and does not allocate. Owned by a stream's session, used on its shard's thread, and reused
// for the next stream.
#pragma once

#include "core/stream/compress_reader.h"
#include "core/stream/message_reader.h"
#include "wire/envelope.h"

namespace starling {

struct InboundLimits {
  std::size_t frame_bytes_max = 20u << 20;             // an encrypted frame, without its header
  std::size_t inflated_bytes_max = 40u << 20;          // one decompressed message
  std::size_t plain_bytes_max = std::size_t{1} << 31;  // an unencrypted message
  std::int64_t user_message_bytes_max = 20 << 20;
  PushPullLimits push_pull;
};

// Work memory, which must outlive the stream. It is never cleared, so unused pages stay untouched.
struct InboundMemory {
  MutableBytes frame;   // InboundStream::frame_buffer_bytes(limits)
  MutableBytes carry;   // for an item that spans chunks: 64 KiB
  MutableBytes window;  // for decompressed bytes: 64 KiB
};

class InboundStream {
 public:
  using Progress = StreamProgress;

  static std::size_t frame_buffer_bytes(const InboundLimits& limits) {
    return limits.frame_bytes_max;
  }
  // `policy` and `cipher` must outlive the stream. They are consulted again for each message.
  InboundStream(const InboundLimits& limits, const EnvelopePolicy& policy, Cipher& cipher,
                const InboundMemory& memory);
  // Prepares for a new stream. `accepted` is true on the accepting side, which expects the label.
  void reset(bool accepted);
  // Sets the envelopes to accept; by default, all.
  void set_filter(const EnvelopeFilter& filter) { filter_ = filter; }
  const EnvelopeFilter& filter() const { return filter_; }
  // Describes the frame once it is authenticated, also if the filter rejects it.
  const EnvelopeInfo& envelope() const { return envelope_; }

  // Consumes the whole chunk and ignores bytes after the message. An error or a refusal is final.
  Decoded<Progress> feed(Bytes chunk, InboundSink& sink);
  // Call when the peer has closed its side. Returns `done` if the stream was empty or its message
  // was complete, and a truncated error otherwise.
  Decoded<Progress> finish();
  // After an error from feed(), returns whether protocol/memberlist section 5.4 requires an err
  // response. True for encryption and compression errors; false for errors in the label or the
  // message body, and for an early close.
  bool needs_error_response() const { return error_response_; }
  // After a label error, returns the received label, or "" if there was none.
  std::string_view refused_label() const { return label_of(Bytes(label_).first(label_bytes_ + 1)); }

  // Returns the buffered bytes of an incomplete encrypted frame. They are not yet authenticated.
  std::size_t frame_bytes_held() const { return stage_ == Stage::frame ? frame_filled_ : 0; }
  // Returns the part of the frame buffer that a large frame touched and that is now unused, or an
  // empty span. Returns each such range only once.
  MutableBytes take_idle_frame();

 private:
  enum class Stage : std::uint8_t {
    label,
    layer,         // the first byte after the label selects the layer
    frame_header,  // the length of an encrypted frame
    frame,
    compressed,
    message,
    done,
    refused,
    failed,
  };

  void read_label(Bytes& chunk);
  void choose_layer(Bytes chunk);
  void read_frame_header(Bytes& chunk);
  void read_frame(Bytes& chunk, InboundSink& sink);
  void read_plain(Bytes plain, InboundSink& sink);
  void begin_plain(std::byte type);
  void fail(const WireError& error, bool respond);

  InboundLimits limits_;
  const EnvelopePolicy* policy_;
  Cipher* cipher_;
  EnvelopeFilter filter_;
  EnvelopeInfo envelope_;
  MutableBytes frame_;
  MessageReader message_;
  CompressReader compress_;
  std::array<std::byte, 2 + label_bytes_max> label_;
  std::size_t label_bytes_ = 0;
  std::size_t frame_header_bytes_ = 0;
  std::uint32_t frame_bytes_ = 0;
  std::size_t frame_filled_ = 0;
  std::size_t frame_touched_ = 0;  // since the last take_idle_frame()
  std::size_t plain_bytes_ = 0;
  WireError error_;
  Stage stage_ = Stage::layer;
  bool nothing_yet_ = true;
  bool error_response_ = false;
};

}  // namespace starling
