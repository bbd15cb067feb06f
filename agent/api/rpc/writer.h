// Appends msgpack in the RPC encoding to a string. protocol/serf section 17.
//
// A thin wrapper that grows the string for wire/msgpack, which writes into fixed buffers.
#pragma once

#include <array>
#include <string>
#include <string_view>

#include "agent/base/member_names.h"
#include "node/member/mirror/info.h"
#include "wire/msgpack.h"

namespace starling::agent {

class RpcWriter {
 public:
  explicit RpcWriter(std::string& out) : out_(out) {}

  void map(std::size_t pairs) {
    small([&](Writer& w) { msgpack::write_map_header(w, pairs); });
  }
  void array(std::size_t elements) {
    small([&](Writer& w) { msgpack::write_array_header(w, elements); });
  }
  void number(std::uint64_t value) {
    small([&](Writer& w) { msgpack::write_unsigned(w, value); });
  }
  void signed_number(std::int64_t value) {
    small([&](Writer& w) { msgpack::write_signed(w, value, SignedStyle::unsigned_form); });
  }
  void boolean(bool value) {
    small([&](Writer& w) { msgpack::write_bool(w, value); });
  }
  void floating(double value) {
    small([&](Writer& w) { msgpack::write_float64(w, value); });
  }
  void nil() {
    small([](Writer& w) { msgpack::write_nil(w); });
  }
  void text(std::string_view value) {
    // Most texts are keys and names, which have a one-byte header.
    if (value.size() < 32) {
      out_.push_back(static_cast<char>(0xa0 + value.size()));
      out_.append(value);
      return;
    }
    sized(value.size(), [&](Writer& w) { msgpack::write_str(w, value); });
  }
  void bytes(Bytes value) {
    sized(value.size(), [&](Writer& w) { msgpack::write_bin(w, value); });
  }
  void tags(const Tags& tags) {
    map(tags.size());
    for (const auto& [key, value] : tags) {
      text(key);
      text(value);
    }
  }
  // Appends a value that is already encoded as msgpack.
  void encoded(std::string_view value) { out_ += value; }

 private:
  static constexpr std::size_t header_bytes_max = 16;
  template <class Write>
  void small(Write&& write) {
    std::array<std::byte, header_bytes_max> buffer;
    Writer writer{MutableBytes(buffer)};
    write(writer);
    out_.append(as_text(writer.written()));
  }
  template <class Write>
  void sized(std::size_t payload, Write&& write) {
    const std::size_t before = out_.size();
    const std::size_t bytes_max = payload + header_bytes_max;
    out_.resize_and_overwrite(before + bytes_max, [&](char* data, std::size_t) {
      Writer writer{std::as_writable_bytes(std::span(data + before, bytes_max))};
      write(writer);
      return before + writer.size();
    });
  }
  std::string& out_;
};

}  // namespace starling::agent
