// A model of a sequencer's journal: the file journal of one machine, or a shared journal with a
// lease. It outlives the processes that use it, each of which has its own Handle.
//
// An append takes a random time and may take effect after its process has exited. A replaced writer
// learns of that only from its next append or renewal. Single-threaded. The world must not run
// after the journal is destroyed.
#pragma once

#include <optional>

#include "node/order/journal.h"
#include "sim/workloads/process_timer.h"

namespace starling::sim {

class MemoryJournal {
  struct Stored {
    order::Journal::Record record;
    std::uint64_t needed = 0;
  };

 public:
  struct Options {
    bool shared = false;
    Duration lease = std::chrono::seconds(3);
  };
  // May be changed at any time.
  struct Faults {
    Duration append_time_max = std::chrono::milliseconds(2);
    double failure = 0;  // share of appends that fail; half of those are written nevertheless
    bool full = false;
    std::vector<NodeId> cut_off = {};  // nodes that cannot reach the journal
  };

  // The journal as the process that currently runs on `node` sees it. If that process exits without
  // close(), its lease remains until it expires.
  class Handle final : public order::Journal {
   public:
    Handle(MemoryJournal& journal, NodeId node);

    bool shared() const override { return journal_.options_.shared; }
    std::size_t record_bytes_max() const override { return (1u << 20) + (256u << 10); }
    std::vector<std::string> previous_writers() const override { return journal_.writers_; }
    void open(User& user) override;
    void take_over(const Holder& holder) override;
    void set_reach(std::uint32_t members) override { reach_ = members; }
    void append(Record record, std::uint64_t needed) override;
    void confirm() override { start({}); }
    void close() override;
    void rekey(const Keyring&) override {}

   private:
    void start(Stored stored);  // without content for confirm()
    void on_timer();
    void try_to_open();
    void renew();

    MemoryJournal& journal_;
    const NodeId node_;
    ProcessTimer process_;
    User* user_ = nullptr;    // nullptr while closed
    std::uint64_t term_ = 0;  // 0 unless open
    std::uint32_t reach_ = 0;
    std::optional<std::uint64_t> take_over_;  // the version to replace
    std::optional<std::uint64_t> reported_;   // the version of the last on_waiting()
    Instant lease_until_{};
    std::shared_ptr<std::optional<Result>> append_;  // the pending append and, later, its result
  };

  MemoryJournal(World& world, Random random, Options options)
      : world_(world), random_(random), options_(options) {}

  Faults faults;
  // Restores a backup that has the first `records` records; 0 loses the journal. Deposes the
  // writer.
  void restore(std::size_t records);

  // The number of records ever written, less those that restore() has removed.
  std::size_t size() const { return records_.size(); }
  // The records that the next writer would read.
  std::vector<order::Journal::Record> retained() const;

 private:
  bool reachable(NodeId node) const;
  void set_writer(std::string name, std::uint32_t reach);
  order::Journal::Result write(NodeId node, std::uint64_t term, Stored stored);

  World& world_;
  Random random_;
  Options options_;
  std::vector<Stored> records_;  // including deleted ones, which a backup may still have
  std::vector<std::string> writers_;
  order::Journal::Holder holder_;
  std::uint64_t term_ = 0;  // the fencing token; changes with the writer
  Instant lease_until_{};
};

}  // namespace starling::sim
