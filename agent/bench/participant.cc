#include "agent/bench/participant.h"

#include <utility>

namespace starling::agent {
namespace {

// After a run has ended, its client may still wait for events that are in transit.
constexpr Duration counts_retention = std::chrono::minutes(1);

}  // namespace

BenchParticipant::BenchParticipant(Parts parts) : parts_(std::move(parts)) {
  parts_.dispatcher.read({DirectMessageKind::bench_call},
                         [this](const ReplyTo& from, Bytes message) { on_call(from, message); });
}

void BenchParticipant::on_call(const ReplyTo& from, Bytes message) {
  const std::optional<BenchCall> call = decode_bench_call(message);
  if (!call || calls_ >= calls_max) return;
  const bool padded_clock =
      call->operation == BenchOperation::clock && message.size() == direct_message_bytes_max;
  if (!from.proven && !padded_clock) return;
  execute(*call, [this, from](const BenchReply& reply) {
    parts_.dispatcher.reply(from, as_bytes(encode_bench_reply(reply)));
  });
}

void BenchParticipant::execute(const BenchCall& call, Respond respond) {
  const BenchStatus status = apply(call);
  if (status != BenchStatus::ok || call.operation == BenchOperation::clock) {
    return respond({.id = call.id,
                    .status = status,
                    .now_ns = EventLoop::now().time_since_epoch().count(),
                    .report = {.member = parts_.own_name}});
  }
  ++calls_;
  parts_.engine.commands().request_stats(
      [this, id = call.id, run = call.run, operation = call.operation,
       respond = std::move(respond)](const starling::Stats* stats) {
        --calls_;
        if (!run_ || run_->id != run)
          return respond({.id = id, .status = BenchStatus::unknown_run});
        if (stats != nullptr) respond({.id = id, .report = report(*stats, operation)});
      });
}

BenchStatus BenchParticipant::apply(const BenchCall& call) {
  if (parts_.disabled) return BenchStatus::disabled;
  if (call.operation == BenchOperation::clock) return BenchStatus::ok;
  if (!run_ || run_->id != call.run) {
    if (call.operation != BenchOperation::open) return BenchStatus::unknown_run;
    if (busy()) return BenchStatus::busy;
    run_ = Run{.id = static_cast<std::uint32_t>(call.run),
               .senders = static_cast<std::uint16_t>(call.sender_hashes.size()),
               .offset = Duration(call.offset_ns)};
    tally_.open(run_->id, run_->offset, call.sender_hashes);
  }
  // Sender 0 is the RPC client.
  if (call.operation == BenchOperation::start && run_->leased && !run_->generator &&
      call.sender > 0 && call.sender < run_->senders) {
    run_->generator = std::make_shared<BenchGenerator>(parts_.engine,
                                                       BenchSchedule({.load = call.load,
                                                                      .run = run_->id,
                                                                      .sender = call.sender,
                                                                      .senders = run_->senders,
                                                                      .offset = run_->offset}),
                                                       parts_.ordering);
  }
  if (call.operation == BenchOperation::close || !run_->leased) {
    release();
  } else {
    parts_.engine.loop().cancel(timer_);
    timer_ = parts_.engine.loop().after(parts_.lease, [this] { release(); });
  }
  return BenchStatus::ok;
}

void BenchParticipant::release() {
  run_->leased = false;
  if (run_->generator) run_->generator->stop();
  parts_.engine.loop().cancel(timer_);
  timer_ = parts_.engine.loop().after(counts_retention, [this] {
    run_.reset();
    tally_.close();
  });
}

BenchReport BenchParticipant::report(const starling::Stats& stats, BenchOperation operation) const {
  BenchReport report = tally_.report();
  if (run_->generator) {
    report.sending = run_->generator->sending();
    report.accepted = run_->generator->accepted();
    report.refused = run_->generator->refused();
  }
  report.disruptions = stats.counters.suspicions_started + stats.counters.dead_messages_applied;
  report.wait_peers_ns = stats.counters.event_wait_peers_nanoseconds;
  report.wait_local_ns = stats.counters.event_wait_local_nanoseconds;
  report.wait_rate_ns = stats.counters.event_wait_rate_nanoseconds;
  report.gossip_copies = stats.counters.user_events_out;
  report.log_packets = stats.counters.log_packets_in;
  report.log_duplicates = stats.counters.log_packets_duplicate;
  report.bytes_out = stats.counters.bytes_out + stats.counters.stream_bytes_out;
  report.gossip_rate_max = parts_.gossip_rate_max;
  report.serf_members = stats.peers_without_logs;
  // The lookup scans all members, so it must not run during the measurement.
  if (operation == BenchOperation::close && stats.slowest_reporter != 0) {
    report.slowest_reporter = parts_.members.name_of(NameHash{stats.slowest_reporter});
  }
  return report;
}

}  // namespace starling::agent
