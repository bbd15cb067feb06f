#include "lib/c/saved_state.h"

#include "core/base/hash.h"
#include "wire/base/check.h"
#include "wire/fields.h"
#include "wire/stamp.h"

namespace starling::capi {
namespace {

constexpr std::uint8_t state_version = 2;

}  // namespace

std::string encode_state(const SavedState& state) {
  std::array<std::byte, 4096> buffer;
  Writer out(buffer);
  out.u8(state_version);
  out.u32(state.incarnation);
  for (const auto time : {state.member_time, state.event_time, state.query_time}) out.u64(time);
  out.u8(static_cast<std::uint8_t>(state.keyring.keys().size()));
  for (const AesKey& key : state.keyring.keys()) put_sized(key.bytes(), out);
  out.u8(static_cast<std::uint8_t>(state.peers.size()));
  for (const Endpoint& peer : state.peers) {
    put_sized(peer.address.bytes(), out);
    out.u16(peer.port);
  }
  CHECK(out.ok());
  std::string bytes(as_text(out.written()));
  append_fields(state.cursors, bytes);
  if (!state.cell.empty()) append_fields(state.cell, bytes);
  append_fields(hash_bytes(as_bytes(bytes), 0), bytes);
  return bytes;
}

std::optional<SavedState> decode_state(Bytes bytes) {
  Reader in(bytes);
  const std::uint8_t version = in.u8();
  if (version == 0 || version > state_version) return std::nullopt;
  SavedState state{.incarnation = in.u32(),
                   .member_time = in.u64(),
                   .event_time = in.u64(),
                   .query_time = in.u64()};
  for (unsigned keys = in.u8(); keys > 0; --keys) {
    const auto key = AesKey::from(read_sized(in, AesKey::bytes_max));
    if (!key || !state.keyring.add(*key)) return std::nullopt;
  }
  for (unsigned peers = in.u8(); peers > 0; --peers) {
    const Bytes address = read_sized(in, 16);
    if (peers > SavedState::peers_max || (address.size() != 4 && address.size() != 16)) {
      return std::nullopt;
    }
    state.peers.push_back({IpAddress(address), in.u16()});
  }
  if (version > 1) field::List{}.read(in, state.cursors);
  if (in.left() > sizeof(std::uint64_t)) state.cell = read_fields<std::string>(in);
  const std::uint64_t hash = hash_bytes(bytes.first(bytes.size() - in.left()), 0);
  if (in.u64() != hash || !in.ok() || in.left() != 0) return std::nullopt;
  return state;
}

}  // namespace starling::capi
