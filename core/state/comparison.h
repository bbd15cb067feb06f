// Comparison: reconciles a small set with a peer in both directions, by a Pull on each side. The
// log heads and the recent events are such sets. A subclass supplies the entries.
//
// A probe carries the checksum of the set. If the peer's differs, the prober sends the checksums of
// 16 parts, and the peer pulls those that differ. It returns the invitation unless the sets are
// then equal. Only the pull has state or repeats a message; the next probe replaces any other loss.
//
// Only a verified address gets a response larger than a probe, or causes a scan of the set. Scans
// are rate limited, and peers take turns at the pull. Any shard may call probe(); the rest runs on
// shard 0.
#pragma once

#include "core/digest/pull.h"
#include "core/state/shard_state.h"

namespace starling {

class Comparison : private PulledSet {
 public:
  // The size of an encoded probe without a floor.
  static constexpr std::size_t probe_bytes = 18;
  struct Peer {
    Endpoint at;
    SyncCookie cookie{};  // issued by the peer
    bool fleet = false;   // it may be in another cell, so only the entries of the fleet count
  };

  // Starts a comparison. `floor` only informs the peer; see on_probe().
  void probe(const Endpoint& peer, bool fleet = false, std::uint64_t floor = 0) {
    const Peer to{peer, {}, fleet};
    send(to, SetProbe{checksum_for(to)}, floor);
  }
  // Starts one that ends with on_surveyed(), unless a message is lost.
  void survey(const Peer& peer);
  void on_message(Instant now, const Peer& from, const ComparisonMessage& message);
  // The handler of the constructor's timer.
  void continue_pull(Instant now);

 protected:
  struct Entry {
    std::uint64_t key, term;
    std::uint64_t handle;  // identifies it to write()
  };
  // Collects the checksums and the lowest entries of a range.
  struct Scan {
    KeyRange range;
    std::uint64_t floor = 0;
    bool fleet = false;  // see Peer
    SumsRequest parts = {};
    RangeSums sums{};
    std::span<Entry> lowest = {};  // a max-heap of `count` entries
    std::size_t count = 0;

    // A newer entry has a higher `rank`.
    void add(const Entry& entry, std::uint64_t rank);
  };

  Comparison(ShardState& shard, ComparisonMessage::Set set, TimerId timer)
      : shard_(shard), set_(set), timer_(timer), rng_(hash_bytes(shard.cookie_key, 0)) {}
  ~Comparison() = default;

  // The checksum for probes, and the lowest rank that this node can store. Both take constant time.
  virtual std::uint32_t checksum() const = 0;
  virtual std::uint64_t floor() const = 0;
  virtual std::uint32_t fleet_checksum() const { return 0; }
  // Adds every entry.
  virtual void scan(Scan& scan) const = 0;
  // Encodes an entry in at most entry_bytes_max(). `out` may lack the space.
  virtual void write(std::uint64_t handle, Writer& out) = 0;
  // Merges the untrusted entries of a page.
  virtual void apply(Bytes entries, const Peer& from) = 0;
  // Reports the floor of a peer that begins a comparison of heads.
  virtual void on_probe(std::uint64_t) {}
  // Reports that this node has all entries of a peer.
  virtual void on_surveyed() {}
  std::size_t entry_bytes_max() const;

  ShardState& shard_;
  Instant now_{};  // of the current call

 private:
  using Body = decltype(ComparisonMessage::body);
  struct Source {
    Peer peer;
    SetRoot root;
    std::uint64_t floor = 0;
  };

  RangeSums sums(const SumsRequest& request) const final {
    return sums(request, source_.floor, source_.peer);
  }
  std::size_t list(KeyRange range, std::span<Known> out) const final;
  bool merge(Bytes entries) final;

  RangeSums sums(const SumsRequest& request, std::uint64_t floor, const Peer& peer) const;
  std::span<Entry> lowest(KeyRange range, std::uint64_t floor, const Peer& peer,
                          std::span<Entry> out) const;
  std::uint32_t checksum_for(const Peer& peer) const {
    return peer.fleet ? fleet_checksum() : checksum();
  }
  void send_probe(const Peer& to, bool wants_reply) {
    send(to, SetProbe{checksum_for(to), wants_reply});
  }
  void send(const Peer& to, const Body& body, std::uint64_t floor = 0);
  void send_page(const Peer& to, std::uint32_t id, const PageRequest& request, std::uint64_t floor);
  bool may_scan(SyncCookie cookie);
  void begin_pull(const Source& source);
  void end_survey();
  void on_root(const Peer& from, SetRoot root, std::uint64_t floor);
  void on_step(const Peer& from, const PullStep& step, std::uint64_t floor);

  const ComparisonMessage::Set set_;
  bool surveys_ = set_ == ComparisonMessage::Set::heads;  // they need one from the start
  const TimerId timer_;
  Rng rng_;
  std::optional<Pull> pull_;  // its pages stay untouched until the first one
  Source source_;             // of the pull
  Instant began_{};
  std::optional<Source> next_;  // an invitation of another peer during the pull
  // Rate limits, each as the time until which its budget is spent. Peers share the first by cookie.
  std::array<Instant, 4> scans_spent_until_{};
  Instant unverified_spent_until_{};
};

}  // namespace starling
