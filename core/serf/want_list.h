// WantList: user events that others have and this node lacks, while it asks for them.
//
// A node that has heard the id of an event asks the node that said it, and when no answer comes,
// the one that has said it last. After some questions it gives up: the next one that says the id
// begins anew, so ids that do not exist cost their sender more than us. Owned by one shard, called
// on its shard. News about members is asked for in the same way (exchange/member_fetch.h): there an
// id names a member, and `version` is the incarnation that others have.
//
// Bounds: `events_max` at a time, `asks_max` questions for each; all memory from the arena. Each
// call looks at all that are wanted.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "core/base/arena.h"
#include "core/base/time.h"
#include "wire/extension.h"

namespace starling {

class WantList {
 public:
  static constexpr std::uint32_t events_max = 1'024;
  static constexpr std::uint32_t asks_max = 8;
  static constexpr std::uint32_t asks_often = 4;

  explicit WantList(Arena& arena)
      : ids_(arena.make<EventId>(events_max)), entries_(arena.make<Entry>(events_max)) {}
  static std::size_t footprint() {
    Footprint need;
    need.make<EventId>(events_max);
    need.make<Entry>(events_max);
    return need.total();
  }

  // A node that has an event, and the cookie it wants to see.
  struct Announcer {
    Endpoint at;
    SyncCookie cookie{};
    friend bool operator==(const Announcer&, const Announcer&) = default;
  };
  // `teller` has the event, which we lack. The first one is to be asked at `due`; later ones are
  // asked when it has not answered, or at once when it gives another cookie. With too many, those
  // that were wanted longest give way: they have been asked for, and come without being noted here,
  // too. `way`: asked, or repaired if a list has shown it; that counts until somebody says the id
  // of his own accord.
  void hear(EventId id, const Announcer& announcer, Instant due,
            EventSource way = EventSource::asked, std::uint32_t version = 0);
  // The event came, or can never be taken; by which way, when it was wanted. An older `version`
  // than the one that is wanted changes nothing.
  std::optional<EventSource> forget(EventId id, std::uint32_t version = 0);

  // Whom to ask now, and for which events, at most ids.size(); they count as asked and are due
  // again at `again`, and after `asks_often` questions each time twice as long: a lost datagram is
  // made up for soon, a member that stands still for a second is asked once it goes on. 0: nothing
  // is due.
  std::size_t take_due(Instant now, Instant again, Announcer& announcer, std::span<EventId> ids);
  // Instant::max() when nothing is wanted.
  Instant next_due() const;
  std::uint32_t size() const { return size_; }

 private:
  struct Entry {
    Announcer announcer;
    Instant due;
    std::uint32_t asks;
    std::uint32_t version;
    EventSource way;
  };
  std::uint32_t find(EventId id) const;
  void remove(std::uint32_t at);

  std::span<EventId> ids_;  // apart from the rest: they are searched most
  std::span<Entry> entries_;
  std::uint32_t size_ = 0;
  std::uint32_t next_to_go_ = 0;
};

}  // namespace starling
