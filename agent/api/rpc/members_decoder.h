// Streaming decoder for the body of a member list.
//
// The list of a large cluster takes hundreds of megabytes, so it is decoded one member at a time.
// Accepts what RpcSession and Serf send: a map whose key "Members" holds an array or nil. Other
// keys are skipped. Owned by an RPC client; single-threaded.
//
// Bounds: a member, or the value of another key, has at most value_bytes_max bytes. Nothing is
// allocated for the array's declared length.
#pragma once

#include <array>
#include <cstdint>
#include <vector>

#include "agent/api/rpc/messages.h"
#include "wire/value_scanner.h"

namespace starling::agent {

class MembersDecoder {
 public:
  // In a working cluster, a member has at most 512 bytes of metadata and a 255-byte name.
  static constexpr std::size_t value_bytes_max = 64 * 1024;

  // Consumes bytes from the front of `chunk`, at most to the end of the body, and calls
  // on_member(MemberInfo&&) for each completed member. Errors are final.
  template <class OnMember>
  Decoded<void> feed(Bytes& chunk, OnMember&& on_member);
  bool complete() const { return stage_ == Stage::done; }

 private:
  enum class Stage : std::uint8_t { map_header, key, other_value, array_header, member, done };

  // Consumes a map or array header byte by byte. Returns true when it is complete.
  Decoded<bool> take_header(Bytes& chunk, bool map, std::uint64_t& count);
  Decoded<void> on_key(Bytes value);
  void after_pair();

  Stage stage_ = Stage::map_header;
  std::uint64_t pairs_ = 0;
  std::uint64_t members_ = 0;
  std::array<std::byte, 5> header_;  // a lead byte and up to four length bytes
  std::size_t header_bytes_ = 0;
  std::vector<std::byte> buffer_ = std::vector<std::byte>(value_bytes_max);
  ValueCarry carry_{buffer_};
};

template <class OnMember>
Decoded<void> MembersDecoder::feed(Bytes& chunk, OnMember&& on_member) {
  while (!complete()) {
    if (stage_ == Stage::map_header || stage_ == Stage::array_header) {
      const bool map = stage_ == Stage::map_header;
      std::uint64_t& count = map ? pairs_ : members_;
      const Decoded<bool> whole = take_header(chunk, map, count);
      if (!whole) return std::unexpected(whole.error());
      if (!*whole) return {};
      stage_ = map ? Stage::key : Stage::member;
      if (count == 0) map ? void(stage_ = Stage::done) : after_pair();
      continue;
    }
    const Decoded<Bytes> value = carry_.next(chunk);
    if (!value) return std::unexpected(value.error());
    if (value->empty()) return {};
    if (stage_ == Stage::key) {
      if (const auto read = on_key(*value); !read) return read;
    } else if (stage_ == Stage::other_value) {
      after_pair();
    } else {
      auto member = decode_as<MemberInfo>(*value);
      if (!member) return std::unexpected(member.error());
      if (--members_ == 0) after_pair();
      on_member(std::move(*member));
    }
  }
  return {};
}

}  // namespace starling::agent
