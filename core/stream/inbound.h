// InboundStream: incrementally decodes one message from a stream, through the label, encryption and
// compression layers. protocol/memberlist sections 5, 6.10, 6.11 and 21.
//
// Buffers chunks of any size, and delivers their items to a sink in steps of bounded cost. An
// encrypted frame must be authenticated in full before any of it is used. Performs no I/O and does
// not allocate. Owned by a stream's session, used on its shard's thread, and reused for the next
// stream.
#pragma once

#include "core/stream/block_queue.h"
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
  BlockPool& input;
  MutableBytes carry;   // for an item that spans chunks: 64 KiB
  MutableBytes window;  // for decompressed bytes; a step decodes at most this many bytes
};

class InboundStream {
 public:
  using Progress = StreamProgress;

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

  // Buffers the whole chunk and ignores bytes after the message. Fails with no_space if the pool is
  // exhausted. An error or a refusal is final.
  Decoded<Progress> append(Bytes chunk);
  // Returns true if step() can continue without further input.
  bool has_work() const;
  Decoded<Progress> step(InboundSink& sink);
  // Calls append(), and then step() while there is work.
  Decoded<Progress> feed(Bytes chunk, InboundSink& sink);
  // Call when the peer has closed its side and no work is left. Returns `done` if the stream was
  // empty or its message was complete, and a truncated error otherwise.
  Decoded<Progress> finish();
  // After an error from feed(), returns whether protocol/memberlist section 5.4 requires an err
  // response. True for encryption and compression errors; false for errors in the label or the
  // message body, and for an early close.
  bool needs_error_response() const { return error_response_; }
  // After a label error, returns the received label, or "" if there was none.
  std::string_view refused_label() const { return label_of(Bytes(label_).first(label_bytes_ + 1)); }

  std::size_t buffered_bytes() const { return input_.size(); }
  // Returns true from the first to the last step over a complete frame. Meanwhile, the cipher must
  // not start another piecewise message.
  bool reads_frame() const {
    return frame_bytes_ > 0 && stage_ >= Stage::decrypt && stage_ < Stage::done;
  }

 private:
  enum class Stage : std::uint8_t {
    label,
    layer,         // the first byte after the label selects the layer
    frame_header,  // the length of an encrypted frame
    frame,
    decrypt,  // a frame of several blocks
    compressed,
    message,
    done,
    refused,
    failed,
  };

  void read_label(Bytes& chunk);
  void choose_layer(Bytes& chunk);
  void read_frame_header(Bytes& chunk);
  void open_frame();
  void decrypt_block();
  void accept_frame(std::size_t plain_bytes);
  void read_plain(InboundSink& sink);
  Decoded<Progress> progress();
  FrameHeader frame_header() const { return {frame_bytes_, policy_->label.label}; }
  // Returns the number of bytes to skip.
  std::size_t begin_plain(std::byte type);
  void fail(const WireError& error, bool respond);

  InboundLimits limits_;
  const EnvelopePolicy* policy_;
  Cipher* cipher_;
  EnvelopeFilter filter_;
  EnvelopeInfo envelope_;
  BlockQueue input_;
  std::size_t step_bytes_;
  MessageReader message_;
  CompressReader compress_;
  std::array<std::byte, 2 + label_bytes_max> label_;
  std::size_t label_bytes_ = 0;
  std::size_t frame_header_bytes_ = 0;
  std::uint32_t frame_bytes_ = 0;
  // The last bytes of the frame as it arrives, and then of each pass over it.
  std::array<std::byte, Cipher::tail_bytes_max> tail_{};
  const Block* next_block_ = nullptr;  // in the current pass
  std::size_t bytes_left_ = 0;         // in the current pass, or permitted for the plaintext
  WireError error_;
  Stage stage_ = Stage::layer;
  bool nothing_yet_ = true;
  bool error_response_ = false;
};

}  // namespace starling
