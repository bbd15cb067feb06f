// WantList: the user events that peers have announced and this node is still fetching.
//
// After receiving an unknown id, a node requests the event from the announcer. If no response
// arrives, it retries with the most recent announcer. It gives up after a few requests and starts
// again only on the next announcement, so bogus ids cost their sender more than this node. Member
// updates are fetched in the same way (membership/member_fetch.h). There, an id identifies a
// member, and `version` is the announced incarnation. Owned by one shard and called on its thread.
//
// Bounds: `events_max` entries and `requests_max` requests per entry, with all memory from the
// arena. Each call is O(entries).
#pragma once

#include <cstdint>
#include <span>

#include "core/base/arena.h"
#include "core/base/time.h"
#include "wire/extension.h"

namespace starling {

class WantList {
 public:
  static constexpr std::uint32_t events_max = 1'024;
  static constexpr std::uint32_t requests_max = 8;
  static constexpr std::uint32_t requests_before_backoff = 4;

  explicit WantList(Arena& arena)
      : ids_(arena.make<EventId>(events_max)), entries_(arena.make_zeroed<Entry>(events_max)) {}
  static std::size_t footprint() {
    Footprint need;
    need.make<EventId>(events_max);
    need.make_zeroed<Entry>(events_max);
    return need.total();
  }

  // A peer that has an event, and the cookie that a request to it must echo.
  struct Announcer {
    Endpoint at;
    SyncCookie cookie{};
    friend bool operator==(const Announcer&, const Announcer&) = default;
  };
  // Records that `announcer` has an event that this node lacks. A new entry is due for a request at
  // `due`. For an existing entry, `announcer` becomes the target of the next retry. That retry
  // moves up to `due` if the same peer announces with a different cookie.
  //
  // A full list overwrites its entries round-robin. An event that was already requested is still
  // accepted after its entry is overwritten.
  void add(EventId id, const Announcer& announcer, Instant due, std::uint32_t version = 0);
  // Removes the entry once the event has arrived or can never be accepted. Returns false if there
  // is no entry. Does nothing if `version` is older than the announced version.
  bool forget(EventId id, std::uint32_t version = 0);

  // Picks one announcer with due entries, writes up to ids.size() of their ids, and returns the
  // count, or 0 if nothing is due. The entries count as requested and are due again at `again`.
  // After `requests_before_backoff` requests, the interval doubles each time. A lost datagram is
  // thus retried quickly, and a peer that pauses for a second still gets a request after it
  // resumes.
  std::size_t take_due(Instant now, Instant again, Announcer& announcer, std::span<EventId> ids);
  // Returns Instant::max() if the list is empty.
  Instant next_due() const;
  std::uint32_t size() const { return size_; }

 private:
  struct Entry {
    Announcer announcer;
    Instant due;
    std::uint32_t requests;
    std::uint32_t version;
  };
  std::uint32_t find(EventId id) const;
  void remove(std::uint32_t at);

  std::span<EventId> ids_;  // separate from entries_ for fast scans
  std::span<Entry> entries_;
  std::uint32_t size_ = 0;
  std::uint32_t next_victim_ = 0;
};

}  // namespace starling
