// CompressReader: decompresses a stream's compress message incrementally, without buffering the
// output.
//
// See protocol/memberlist sections 4.2 and 5.3. A push/pull of up to 40 MiB is compressed into a
// single msgpack byte string. The reader parses the enclosing map by hand, decodes the string's LZW
// data into a small buffer, and feeds that buffer to the MessageReader. A compress message inside
// another is rejected as an unsupported type. Owned by one InboundStream and used on its shard's
// thread. Does not allocate.
#pragma once

#include "core/stream/message_reader.h"
#include "wire/lzw.h"

namespace starling {

class CompressReader {
 public:
  // `carry` buffers an item that spans chunks. It may be shared with the MessageReader, because
  // only one of them holds an item at a time. `window` is the buffer for decompressed bytes.
  CompressReader(std::size_t inflated_bytes_max, MutableBytes carry, MutableBytes window);
  void reset();

  // Removes the bytes after type byte 9 from `chunk`, until they have filled the window once.
  // Returns `done` only when the map, the LZW data and the message are all complete, so a truncated
  // or forged ending is an error even after a complete message. An error or a refusal is final.
  // Keys may be in any order. A byte string encoded as an array of numbers is rejected. Errors:
  // unsupported for an algorithm other than LZW, too_large above the size limit, malformed for a
  // missing or empty Buf, and any error of the LZW data or the message.
  Decoded<StreamProgress> feed(Bytes& chunk, MessageReader& message, InboundSink& sink);
  // Returns true if feed() can continue without further input.
  bool has_output() const {
    return stage_ == Stage::buffer && !inflated_all_ && decoder_.needs_space();
  }
  // Returns true if the error came from the inner message rather than from the compression layer.
  bool failed_in_message() const { return failed_in_message_; }

 private:
  enum class Stage : std::uint8_t {
    header,
    key,
    algorithm,
    buffer_header,
    buffer,
    skip,
    done,
    refused,
    failed,
  };

  bool step(Bytes& chunk, MessageReader& message, InboundSink& sink);
  bool read_header(Bytes& chunk);
  bool read_key(Bytes& chunk);
  bool read_algorithm(Bytes& chunk);
  bool read_buffer_header(Bytes& chunk);
  bool read_buffer(Bytes& chunk, MessageReader& message, InboundSink& sink);
  bool inflate(Bytes& data, MessageReader& message, InboundSink& sink);
  bool skip_value(Bytes& chunk);
  // Appends one byte to header_. The caller finds the end of the header by trying to parse it.
  Reader extend_header(Bytes& chunk);
  bool next_field();
  bool fail(WireFault fault, const char* field);

  std::size_t inflated_bytes_max_;
  MutableBytes carry_buffer_;
  MutableBytes window_;
  ValueCarry carry_;
  ValueScanner scanner_;
  LzwDecoder decoder_;
  std::array<std::byte, 5> header_{};
  std::size_t header_bytes_ = 0;
  std::uint64_t fields_left_ = 0;
  std::uint64_t field_index_ = 0;  // used only in the array form
  std::uint64_t buffer_left_ = 0;
  std::size_t inflated_ = 0;
  WireError error_;
  Stage stage_ = Stage::header;
  bool array_form_ = false;
  bool buffer_seen_ = false;
  bool inflated_all_ = false;
  bool message_done_ = false;
  bool failed_in_message_ = false;
};

}  // namespace starling
