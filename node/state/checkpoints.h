// Checkpoints: saves how far the consumers have read each sender log, so that the next run resumes
// there.
//
// A checkpoint takes the places of the engine's reader, and then waits until each buffer between
// that reader and the consumers has passed on the events that it held, like the marker of Chandy
// and Lamport (1985). Only then is it written, as cursors of the snapshot. A crash therefore skips
// no event, and repeats those since the last checkpoint. At a graceful exit the buffers are empty,
// so the last checkpoint is exact.
//
// Times are saved on a timeline of milliseconds that continues across runs. Only the downtime comes
// from the wall clock, and the cluster time corrects it.
//
// Owned by Node; control thread only.
#pragma once

#include <array>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "node/member/member.h"
#include "node/state/snapshot.h"

namespace starling::node {

// Sets EventOptions::joined_at and places, if `earlier` has a checkpoint of the member
// `options.name`.
void resume_events(const Recovered& earlier, EngineOptions& options);

class Checkpoints {
 public:
  // The buffers, in the order in which an event passes them.
  enum class Stage : std::uint8_t { hashing, ordering, ordered_consumers, coalescing, consumers };
  // A buffer numbers its events from 1. It has passed on all up to `passed`.
  struct Progress {
    std::uint64_t accepted = 0, passed = 0;
  };
  struct Buffer {
    std::function<Progress()> progress;
    // If set, adds the changes of the stage's own state. An empty value removes its key.
    std::function<void(Cursors& changes)> save = {};
  };

  // `member` and `snapshot` must outlive this object. Create it before the first poll of the
  // member. Without a snapshot, the host saves cursors() itself.
  Checkpoints(member::Member& member, const Recovered& earlier, Snapshot* snapshot);
  // Includes the last complete checkpoint.
  const Cursors& cursors() const { return snapshot_ != nullptr ? snapshot_->cursors() : cursors_; }

  // The functions must stay valid while the member is polled, and during advance().
  void watch(Stage stage, Buffer buffer) {
    buffers_[std::to_underlying(stage)] = std::move(buffer);
  }
  // Saves cursors at once, outside any checkpoint. Returns true if one has changed.
  bool store(const Cursors& changes);
  // Writes the checkpoints whose events have passed all buffers, and begins the next.
  void advance();
  // Calls advance() after the current input, because a consumer has taken an event.
  void advance_soon() { timer_.after({}); }
  // Call for each member event, so that the first join is saved before the member is ready.
  void on_member() {
    if (!has_had_peers_) advance_soon();
  }
  // Call for each gap, before the consumers receive it.
  void on_gap(const events::Gap& gap);

  // Returns when the earlier run joined, and when it wrote its last checkpoint, if this one
  // resumes.
  struct Resumed {
    std::optional<Instant> joined_at = {};
    Instant saved_at{};
  };
  const std::optional<Resumed>& resumed() const { return resumed_; }
  // Returns the values of each key with `prefix` that the earlier run saved, by the rest of the
  // key. Call before the first poll.
  std::map<std::string, std::vector<std::uint64_t>> saved(std::string_view prefix) const;
  // Convert between the member's clock and the timeline.
  std::uint64_t to_timeline(Instant time) const;
  Instant from_timeline(std::uint64_t ms) const;

 private:
  struct Pending {
    Cursors changes;
    std::size_t stage = 0;
    std::optional<std::uint64_t> marker = {};  // Progress::accepted when the stage was reached
  };
  Cursors take_places();
  void note_activity(const std::string& key, std::uint64_t ms);
  bool passes(Pending& pending);
  void complete();
  void write(const Cursors& changes);
  void write_times();
  bool clocks_have_stepped() const;
  void correct_downtime();

  member::Member& member_;
  Snapshot* const snapshot_;
  Cursors cursors_;  // without a snapshot
  std::array<Buffer, 5> buffers_;
  const Instant start_;
  std::uint64_t start_ms_ = 0;
  Downtime downtime_;
  Instant deficit_until_ = Instant::max();  // Downtime::deficit_time after the first confirmed time
  // The cluster time less the timeline, as last confirmed.
  std::optional<std::uint64_t> cluster_offset_ms_;
  std::optional<Resumed> resumed_;
  bool has_had_peers_ = false;
  Cursors moved_;  // for the next checkpoint
  std::optional<Pending> pending_;
  // The time of the last packet of each saved log.
  std::map<std::string, std::uint64_t> active_at_;
  std::set<std::pair<std::uint64_t, std::string>> by_activity_;
  std::uint64_t dropped_until_ms_ = 0;  // unknown logs may have been read up to this time
  member::Timer timer_{member_.context(), [this] { advance(); }};
};

}  // namespace starling::node
