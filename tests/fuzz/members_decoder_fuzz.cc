// Fuzzes MembersDecoder. The result must not depend on chunk boundaries, and a decoded member list
// must round-trip. The first byte selects the chunk sizes.
#include <string>

#include "agent/api/rpc/members_decoder.h"
#include "node/member/mirror/tag_sets.h"
#include "tests/fuzz/fuzz.h"

namespace starling {
namespace {

using agent::MemberInfo;
using agent::MembersDecoder;

struct DecodedMembers {
  std::vector<MemberInfo> members;
  bool good = true;
  bool complete = false;
  std::size_t taken = 0;  // bytes consumed; set only if complete
  bool operator==(const DecodedMembers&) const = default;
};

DecodedMembers read_list(Bytes body, std::uint8_t chunk_seed, bool whole) {
  MembersDecoder decoder;
  fuzz::ChunkSizes sizes(chunk_seed);
  DecodedMembers outcome;
  std::size_t taken = 0;
  while (taken < body.size() && outcome.good && !decoder.complete()) {
    const Bytes rest = body.subspan(taken);
    const Bytes piece = whole ? rest : rest.first(std::min(sizes.next(), rest.size()));
    // A temporary copy: the decoder must not keep a view of a chunk after the call.
    const std::vector<std::byte> copy(piece.begin(), piece.end());
    Bytes chunk = copy;
    const auto fed = decoder.feed(
        chunk, [&](MemberInfo&& member) { outcome.members.push_back(std::move(member)); });
    outcome.good = fed.has_value();
    taken += copy.size() - chunk.size();
  }
  outcome.complete = decoder.complete();
  if (outcome.complete) outcome.taken = taken;
  return outcome;
}

void check_members(Bytes input) {
  const std::uint8_t chunk_seed = fuzz::take_byte(input);
  const DecodedMembers whole = read_list(input, chunk_seed, true);
  CHECK(whole == read_list(input, chunk_seed, false));
  if (!whole.complete) return;
  agent::MemberEventRecord record{.event = "", .members = whole.members};
  std::string again = "\x81\xa7Members";
  std::string encoded;
  append(encoded, record);
  // The list is the record's last value.
  const std::size_t at = encoded.find("\xa7Members");
  again += encoded.substr(at + 8);
  const DecodedMembers second = read_list(as_bytes(again), chunk_seed, false);
  CHECK(second.complete && second.members == whole.members);
}

}  // namespace
}  // namespace starling

FUZZ_TARGET(members_decoder, starling::check_members)
