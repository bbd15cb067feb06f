// LogReader turns the packets of sender logs into events, on the application's thread.
//
// A shard writes whole packets to its log ring, in each log's order, and does no work per event.
// The reader splits them into events and reassembles those that span packets.
//
// An event with a Serf copy can also arrive by gossip or push/pull, on another shard. The reader
// sees both paths, so it is the one that drops the second arrival. If the second arrival has a
// stamp, which the copy lacks, the reader returns it with events::User::repeated.
//
// Unlike a shard, the reader allocates: a reused buffer for each log with an incomplete event.
// Owned by EventReader.
#pragma once

#include <map>
#include <vector>

#include "core/api/events.h"
#include "core/api/log_place.h"
#include "wire/log_event.h"
#include "wire/log_messages.h"

namespace starling {

// The records of a log ring.
namespace log_records {

// The next packet of a log. The fields are those of LogData.
struct Packet {
  LogId log;
  std::uint16_t starts = 0;
  std::uint16_t first_start = 0;
  Bytes bytes;
  LogPlace place = {};  // at `first_start`
  bool past = false;    // see events::User::past
  std::uint16_t nonce = 0;
  static constexpr auto views = std::tuple(&Packet::bytes);
};
// Packets were skipped. `events` started in them, which may be 0.
struct Skipped {
  LogId log;
  std::uint64_t events = 0;
  std::string_view name;  // of the sender; empty if unknown
  LogPlace place = {};    // where the log continues
  bool forked = false;    // the log has two versions, so its positions are ambiguous
  Endpoint at = {};       // see events::Gap::Origin
  static constexpr auto views = std::tuple(&Skipped::name);
};

}  // namespace log_records

using LogRecords = Records<Instant, std::variant<log_records::Packet, log_records::Skipped>>;

class LogReader {
 public:
  // Limits on incomplete events. Beyond them, the one that has waited longest becomes a Gap.
  static constexpr std::size_t partials_max = 4'096, partial_bytes_max = 256u << 20;

  LogReader() = default;
  LogReader(Arena& arena, std::vector<RingReader> rings);
  static std::size_t footprint();

  // Returns the next User or Gap event, or nullptr if none is pending. The event and its views are
  // valid until the next call.
  const Event* next();
  // Returns false if `event`, which arrived by gossip, was already returned by next().
  bool admit_gossiped(const events::User& event);
  // See EventReader.
  void track_places() { tracks_ = true; }
  std::vector<LogPlace> take_places();
  std::vector<LogPlace> first_places() const;
  void limit_reassembly(std::size_t bytes) { allowance_ = bytes; }
  bool reassembly_waits() const { return allowance_ == 0; }
  std::vector<std::byte> take_buffer(Bytes payload);

 private:
  struct Partial {
    LogId log;
    bool used = false;
    bool counted = false;  // false for an auxiliary event, whose flags may not have arrived yet
    std::uint64_t updated = 0;  // value of records_read_
    LogPlace start = {};
    std::vector<std::byte> bytes;
    std::size_t padding = 0;  // precedes the record, and aligns its payload
    Bytes record() const { return Bytes(bytes).subspan(padding); }
  };
  enum class Path : std::uint8_t { gossip, log };

  bool take_record();
  const Event* begin_packet(const log_records::Packet& packet);
  const Event* take_event();
  LogPlace next_place() const;
  void note_move(const LogPlace& from, const LogPlace& to);
  const Event* user(const LogEvent& event);
  const Event* gap(std::uint64_t sender, std::uint64_t count);
  const Event* skip(const log_records::Skipped& skipped);
  const Event* evict_partial();
  Partial* find_partial(const LogId& log);
  void extend(Partial& partial, Bytes bytes);
  void release(Partial& partial);
  bool admit(Path path, LamportTime time, std::string_view name, Bytes payload);

  std::vector<RingReader> rings_;
  std::size_t ring_ = 0;  // holds the current record, if `holding_`
  bool holding_ = false;
  std::uint64_t records_read_ = 0;
  log_records::Packet packet_;  // the current one
  Bytes rest_;                  // unread part of the current packet; begins with an event
  std::size_t starts_ = 0;      // events that start in `rest_`, except auxiliary ones
  Event event_;
  bool tracks_ = false;
  // The places around the records that were begun since take_places(), by sender and run.
  struct Move {
    LogPlace from, to;
  };
  std::map<std::pair<std::uint64_t, std::uint32_t>, Move> moved_;

  std::vector<Partial> partials_;
  Partial* finished_ = nullptr;  // holds the bytes of `event_`
  std::size_t partials_used_ = 0, partial_bytes_ = 0;
  std::uint64_t allowance_ = UINT64_MAX;

  // Two generations of an open-addressing set of recently returned events.
  std::span<std::uint64_t> recent_;
  std::size_t recent_generation_ = 0, recent_count_ = 0;
};

}  // namespace starling
