// MemberList: the member mirror, and the views of it that the C API needs.
//
// Guarded by the node's lock, except for table(). Bounded by the engine's member table.
#pragma once

#include "core/api/options.h"
#include "lib/c/pending_events.h"
#include "lib/c/shared_table.h"
#include "node/member/mirror/mirror.h"

namespace starling::capi {

class MemberList {
 public:
  // Takes footprint(options) bytes from `arena`. `secret` keys the mirror's hash tables.
  MemberList(Arena& arena, const EngineOptions& options, std::uint64_t secret);
  static std::size_t footprint(const EngineOptions& options);

  // Call after the mirror has applied the event. Returns the application's event, if there is one.
  std::optional<OwnedEvent> apply(const events::Member& event);
  // Returns the name for events::User::sender, or an empty string if no member has it.
  std::string name_of(std::uint64_t hash) const;
  // See starling_members().
  int snapshot(starling_member** members) const;

  member::MembersMirror& mirror() { return mirror_; }
  const SharedTable& table() const { return table_; }

 private:
  Pairs tags_of(const member::MemberView& member) const;

  const bool raw_meta_;
  member::MembersMirror mirror_;
  SharedTable table_;
  std::vector<std::uint32_t> indexes_;    // by mirror row
  std::vector<std::string> metas_;        // by mirror row, if `raw_meta_`
  std::vector<std::uint64_t> hashes_;     // of the names, by mirror row; stale for a free row
  mutable std::uint32_t last_found_ = 0;  // a sender's events arrive in runs, so most skip the scan
};

}  // namespace starling::capi
