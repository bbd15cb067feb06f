// HeadComparison: the log heads of all shards as one set. See heads.h.
//
// Each shard publishes its heads in NodeView, where shard 0 reads them. The rank of a head is its
// remaining lifetime in milliseconds, so a full table is not sent the heads that it would refuse.
#pragma once

#include "core/events/log_table.h"
#include "core/state/comparison.h"

namespace starling {

struct LogState;

// A copy of one head for other shards. `term` guards the rest, as in a sequence lock.
struct PublishedHead {
  std::atomic<std::uint64_t> term;  // 0 during a change, and for a log without a head
  std::atomic<std::uint64_t> key, sender, run, epoch, packet, event;
  std::atomic<Instant::rep> appended_at;
  std::array<std::atomic<std::uint64_t>, LogOrigin::bytes_max / 8 + 1> origin;
};

class HeadComparison final : public Comparison {
 public:
  static constexpr Duration lifetime = log_head_lifetime;

  // Takes one PublishedHead from `arena` for each entry of the log table.
  HeadComparison(Arena& arena, LogState& state, TimerId timer);

  // Publishes the head of a log of this shard, or withdraws it if `term` is 0.
  void publish(const SenderLog& log, std::uint64_t term);

  void probe(Instant now, const Endpoint& peer, bool fleet = false) {
    now_ = now;
    Comparison::probe(peer, fleet, floor());
  }

  Instant frequent_until = Instant::min(), next_survey = Instant::min();
  std::uint32_t expiry_next = 0;  // index of the next log to check for expiry
  std::uint32_t unexpired = 0;

 private:
  std::uint32_t size() const override { return entries_in(total()); }
  std::uint32_t checksum() const override { return fingerprint_of(total()); }
  std::uint64_t floor() const override;
  std::uint32_t fleet_checksum() const override;
  void scan(Scan& scan) const override;
  void write(std::uint64_t handle, Writer& out) override;
  void apply(Bytes entries, const Peer& from) override;
  void on_probe(std::uint64_t floor) override;
  void on_surveyed() override;

  std::uint64_t total() const;
  std::uint64_t rank_of(Instant appended_at) const;
  std::span<const PublishedHead> heads_of(std::uint64_t shard) const;

  LogState& state_;
  std::span<PublishedHead> published_;  // by the index of the log
};

}  // namespace starling
