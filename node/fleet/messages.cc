#include "node/fleet/messages.h"

#include "wire/msgpack.h"

namespace starling::fleet {

bool FeedRow::valid() const {
  if (status == MemberStatus::none) return tags.empty() && !retained;
  if (status > MemberStatus::failed || (retained && status != MemberStatus::failed)) return false;
  Reader in(as_bytes(tags));
  for (std::uint64_t texts = 2 * msgpack::read_map_header(in); texts > 0 && in.ok(); --texts)
    msgpack::read_text(in);
  return in.ok();
}

std::optional<Contact> contact_of(const member::MemberView& row) {
  const auto gossip = read_message<Endpoint>(as_bytes(find_tag(row.tags, gossip_tag).value_or("")));
  if (!gossip) return std::nullopt;
  return Contact{std::string(row.name), std::string(find_tag(row.tags, cell_tag).value_or("")),
                 *gossip, row.endpoint};
}

CellSummary summary_of(const member::MemberView& row) {
  return read_message<CellSummary>(as_bytes(find_tag(row.tags, summary_tag).value_or("")))
      .value_or(CellSummary{});
}

events::Member event_of(const member::MemberView& row, std::optional<MemberEventKind> change,
                        std::string& meta) {
  meta.assign("\xff").append(row.tags);  // Serf's marker of tags
  return {.change = change,
          .status = row.status,
          .endpoint = row.endpoint,
          .versions = row.versions,
          .name = row.name,
          .meta = as_bytes(meta)};
}

}  // namespace starling::fleet
