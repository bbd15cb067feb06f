// MemberList: the member mirror, and the views of it that the C API needs.
//
// Guarded by the node's lock, except for table(). Bounded by the engine's member table and the
// subscribed members.
#pragma once

#include "core/api/options.h"
#include "lib/c/pending_events.h"
#include "lib/c/shared_table.h"
#include "node/member/mirror/mirror.h"

namespace starling::capi {

class MemberList {
 public:
  // Takes footprint() bytes from `arena`. `secret` keys the mirror's hash tables. `remote_max`
  // bounds the members of other cells.
  MemberList(Arena& arena, const EngineOptions& options, std::uint64_t secret,
             std::uint32_t remote_max);
  static std::size_t footprint(const EngineOptions& options, std::uint32_t remote_max);

  // Lists `view` instead of mirror(). Call before the first apply(); `view` must stay valid.
  void list(const member::MembersMirror& view) { listed_ = &view; }
  // Call after the listed mirror has applied the event. Returns the application's event, if any.
  std::optional<OwnedEvent> apply(const events::Member& event);
  // Returns the name for events::User::sender, or an empty string if no member has it.
  // The view has no NUL, and is valid until the next call.
  std::string_view name_of(std::uint64_t hash);
  // See starling_members().
  int snapshot(starling_member** members) const;

  member::MembersMirror& mirror() { return mirror_; }
  const member::MembersMirror& listed() const { return *listed_; }
  const SharedTable& table() const { return table_; }

 private:
  Pairs tags_of(const member::MemberView& member) const;

  const bool raw_meta_;
  member::MembersMirror mirror_;
  const member::MembersMirror* listed_ = &mirror_;
  SharedTable table_;
  std::vector<std::uint32_t> indexes_;           // by mirror row
  std::vector<std::string> metas_;               // by mirror row, if `raw_meta_`
  std::map<std::uint64_t, std::uint32_t> rows_;  // by the hash of the name
  // A sender's events arrive in runs.
  std::uint64_t last_hash_ = 0;
  std::string last_name_;
};

}  // namespace starling::capi
