#include "core/state/row_digest.h"

#include <bit>
#include <cstring>

#include "core/swim/rules.h"

namespace starling {
namespace {

constexpr std::uint64_t little_endian(std::uint64_t word) {
  return std::endian::native == std::endian::little ? word : __builtin_bswap64(word);
}

// Excludes `abilities`, which change only with the incarnation.
std::uint64_t version_numbers(const Versions& versions) {
  return std::uint64_t{versions.protocol_min} | std::uint64_t{versions.protocol_max} << 8 |
         std::uint64_t{versions.protocol_current} << 16 |
         std::uint64_t{versions.delegate_min} << 24 | std::uint64_t{versions.delegate_max} << 32 |
         std::uint64_t{versions.delegate_current} << 40;
}

}  // namespace

bool is_digested(const ShardState& shard, Slot slot) {
  const MemberTable& members = shard.members;
  return members.occupied(slot) && members.listed(slot) && is_exposed(members.state(slot));
}

// The input consists of whole words, so that the CPU forwards each store to the hash's load.
[[gnu::flatten]] std::uint64_t term_of_row(const ShardState& shard, Slot slot, NameHash hash) {
  if (!is_digested(shard, slot)) return 0;
  const MemberTable& members = shard.members;
  const Endpoint& at = members.endpoint(slot);
  const Bytes meta = members.meta(slot);
  std::array<std::uint64_t, 7> words{
      little_endian(to_number(hash)), little_endian(XXH3_64bits(meta.data(), meta.size())),
      little_endian(to_number(shard.serf.status_time(slot))),
      little_endian(to_number(members.incarnation(slot)) | std::uint64_t{at.port} << 32 |
                    std::uint64_t{at.address.bytes().size()} << 48),
      little_endian(version_numbers(members.versions(slot)))};
  // An IpAddress begins with its bytes, which are padded with zeros.
  static_assert(sizeof(IpAddress) == 17 && std::is_trivially_copyable_v<IpAddress>);
  std::memcpy(&words[5], &at.address, 16);
  return term_from_hash(XXH3_64bits(words.data(), sizeof words));
}

}  // namespace starling
