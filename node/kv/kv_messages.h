// The direct messages (wire/direct_message.h) that synchronize KV replicas, and the encoding of
// entries. docs/protocol/starling.md specifies them. Decoding returns views and does not allocate.
#pragma once

#include "node/kv/lww_map.h"
#include "wire/direct_message.h"
#include "wire/sync.h"

namespace starling::kv {

// Fails `in` on invalid input.
MapEntry take_map_entry(Reader& in);
void put_map_entry(const MapEntry& entry, Writer& out);

// The entries of a page, of a file, or of an event with the stamp StampKind::kv.
struct MapEntries {
  // Validates all entries.
  static Decoded<MapEntries> read(Bytes entries);

  Bytes entries;
  template <class Visit>
  void for_each(Visit visit) const {
    for (Reader in(entries); in.ok() && in.left() > 0;) visit(take_map_entry(in));
  }
};

// Identifies an uninterrupted life of the store in the memory of its replicas. It is the wall clock
// time at which that life began, so the older of two histories has the lower id.
enum class HistoryId : std::uint64_t { none = 0 };

// The furthest source from which a replica has yet to load.
enum class Awaits : std::uint8_t {
  nothing = 0,      // it is loaded
  peers = 1,        // the replicas of its cell or cluster
  remote_file = 2,  // a stale file in another cell
  cell_file = 3,    // a stale file of another member of its cell
  file = 4,         // its own stale file
  cells = 5,        // other cells
  members = 6,      // it does not yet know its sources
};

struct MapSummary {
  Awaits awaits{};
  std::uint64_t total = 0;  // the checksum of all entries
  HistoryId history = HistoryId::none;
  std::uint32_t token = 0;  // responses repeat it

  static void fields(auto& self, auto&& field) {
    field("awaits", self.awaits, field::Number{.max = std::to_underlying(Awaits::members)});
    field("total", self.total);
    field("history", self.history);
    field("token", self.token, field::Trailing{});
  }
};
// Requests a MapState, which has the same size and may therefore go to an unverified address.
struct MapProbe : MapSummary {
  static constexpr const char* label = "probe";
};
// The probe of a replica that departs. Only one that stays responds.
struct MapOffer : MapSummary {
  static constexpr const char* label = "offer";
};
struct MapState : MapSummary {
  static constexpr const char* label = "state";
};
// Asks the recipient to pull from the sender, and to report MapTaken if there is a token.
struct MapInvitation : MapSummary {
  static constexpr const char* label = "invitation";
};

// The sender stays, and has each entry of the invitation's sender or a later one, unless it is
// `full`.
struct MapTaken {
  std::uint32_t token = 0;
  bool full = false;  // it has refused some of them

  static constexpr const char* label = "taken";
  static void fields(auto& self, auto&& field) {
    field("token", self.token);
    field("full", self.full);
  }
};

struct KvMessage {
  static constexpr std::size_t page_header_bytes = 14;  // before the entries
  std::variant<MapProbe, MapOffer, MapState, MapInvitation, MapTaken, PullStep> body;

  static constexpr const char* label = "kv";
  static void fields(auto& self, auto&& field) {
    field("kind", self.body,
          field::OneOf{.first = std::to_underlying(DirectMessageKind::kv_probe)});
  }
};

}  // namespace starling::kv
