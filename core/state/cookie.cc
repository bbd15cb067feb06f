#include "core/state/cookie.h"

#include <algorithm>
#include <cstring>

#include "core/base/keystream.h"
#include "wire/compound.h"
#include "wire/extension.h"

namespace starling {

SyncCookie cookie_for(const ShardState& shard, const IpAddress& address) {
  // Normalizes IPv4 to the 16-byte mapped form, which a dual-stack socket may report.
  std::array<std::byte, 16> normalized{};
  const Bytes raw = address.bytes();
  if (raw.size() == 4) normalized[10] = normalized[11] = std::byte{0xff};
  std::ranges::copy(raw, normalized.end() - static_cast<std::ptrdiff_t>(raw.size()));
  std::array<std::uint32_t, 4> input;
  std::memcpy(input.data(), normalized.data(), sizeof input);
  const KeystreamBlock block = keystream_block(shard.cookie_key, input);
  std::uint32_t cookie = 0;
  std::memcpy(&cookie, block.data(), sizeof cookie);
  return SyncCookie{std::max(cookie, 1u)};  // zero means no cookie
}

void write_cookies(const ShardState& shard, MutableBytes body, const IpAddress& address) {
  SyncCookie cookie{};
  const auto write_cookie = [&](Bytes message) {
    if (message.size() < extension_header_bytes) return;
    if (message.front() != std::byte{extension_message_type}) return;
    if (cookie == SyncCookie{}) cookie = cookie_for(shard, address);
    const auto offset = static_cast<std::size_t>(message.data() - body.data());
    Writer out(body.subspan(offset + extension_cookie_offset, sizeof(SyncCookie)));
    out.u32(to_number(cookie));
  };
  if (body.empty()) return;
  if (static_cast<MessageType>(body.front()) != MessageType::compound) return write_cookie(body);
  Decoded<CompoundReader> parts = CompoundReader::open(Bytes(body).subspan(1));
  for (Bytes part; parts && parts->next(part);) write_cookie(part);
}

}  // namespace starling
