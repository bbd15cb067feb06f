#include "agent/bench/coordinator.h"

#include <algorithm>
#include <numeric>
#include <random>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "agent/base/random_seed.h"
#include "core/swim/versions.h"
#include "node/member/base/go_text.h"

namespace starling::agent {
namespace {

constexpr unsigned clock_rounds = 8;  // as many as NTP's clock filter keeps
constexpr Duration bench_call_interval = std::chrono::milliseconds(50);
// Examining this many rows takes about a millisecond.
constexpr std::uint32_t sampled_rows_max = 8'192;

// Returns the names of up to `count` random live starling peers, with one member per agent.
std::vector<std::string> sample_peers(const MembersMirror& members, std::string_view own_name,
                                      std::size_t count) {
  std::mt19937_64 random(random_seed());
  std::vector<std::uint32_t> rows(std::min(members.rows(), sampled_rows_max));
  std::iota(rows.begin(), rows.end(), 0U);
  if (rows.size() < members.rows()) {
    for (std::uint32_t& row : rows) row = static_cast<std::uint32_t>(random() % members.rows());
  }
  std::ranges::shuffle(rows, random);
  std::set<Endpoint> agents;
  if (const auto own = members.find(own_name)) agents.insert(own->endpoint);
  std::vector<std::string> names;
  for (const std::uint32_t row : rows) {
    if (names.size() == count) break;
    MembersMirror::Walk walk(row);
    members.visit_more(walk, 1, [&](const MemberView& member) {
      if (member.status == MemberStatus::alive && speaks_extensions(member.versions) &&
          agents.insert(member.endpoint).second) {
        names.emplace_back(member.name);
      }
    });
  }
  return names;
}

std::string_view refusal_text(std::optional<BenchStatus> status) {
  if (!status) return "member did not respond";
  switch (*status) {
    case BenchStatus::ok:
      return "";
    case BenchStatus::disabled:
      return "benchmarks are disabled by -disable-bench";
    case BenchStatus::busy:
      return "another benchmark is running";
    case BenchStatus::unknown_run:
      return "benchmark run has expired";
  }
  std::unreachable();
}

}  // namespace

BenchCoordinator::BenchCoordinator(const Parts& parts) : parts_(parts) {
  parts_.dispatcher.read({DirectMessageKind::bench_reply},
                         [this](const ReplyTo& from, Bytes message) {
                           if (auto reply = decode_bench_reply(message))
                             on_reply(from, std::move(*reply));
                         });
}

void BenchCoordinator::execute(const BenchRequest& request, Done done) {
  const std::string& name = request.operation;
  if (name == "clock") return done({.now_ns = EventLoop::now().time_since_epoch().count()}, "");
  if (done_ || (name == "open" && parts_.participant.busy())) {
    return done({}, std::string(refusal_text(BenchStatus::busy)));
  }
  done_ = std::move(done);
  if (name == "open") return open(request);
  if (name != "start" && name != "report" && name != "close") {
    return respond("unknown benchmark operation: op=" + go_quote(name));
  }
  if (sample_.empty() || request.run != run_) {
    return respond(std::string(refusal_text(BenchStatus::unknown_run)));
  }
  if (name == "start") {
    if (const auto error = validate(request.load)) return respond(*error);
    return begin_round({.operation = BenchOperation::start, .load = request.load},
                       [this] { respond(round_error()); });
  }
  begin_round({.operation = name == "close" ? BenchOperation::close : BenchOperation::report},
              [this] { respond(""); });
}

void BenchCoordinator::open(const BenchRequest& request) {
  if (request.senders < 1 || request.senders > bench_senders_max ||
      request.sample < request.senders || request.sample > bench_sample_max) {
    return respond(fmt::format("benchmark needs 1 to {} senders, within a sample of at most {}",
                               bench_senders_max, bench_sample_max));
  }
  run_ = static_cast<std::uint32_t>(random_seed());
  senders_ = request.senders;
  sample_ = {{.name = parts_.participant.name()}};
  for (std::string& name : sample_peers(parts_.members, sample_[0].name, request.sample - 1)) {
    sample_.push_back({.name = std::move(name)});
  }
  if (const std::size_t found = sample_.size(); found < senders_) {
    sample_.clear();
    return respond(fmt::format("too few starling agents: senders={} agents={}", senders_, found));
  }
  read_clocks(clock_rounds);
}

void BenchCoordinator::read_clocks(unsigned rounds_left) {
  begin_round({.operation = BenchOperation::clock}, [this, rounds_left] {
    // Library members do not take part in benchmarks.
    const auto is_silent = [](const Sampled& member) { return !member.status; };
    const auto responding = std::ranges::count_if(sample_, std::not_fn(is_silent));
    if (rounds_left == clock_rounds && responding > 1 &&
        std::cmp_greater_equal(responding, senders_))
      std::erase_if(sample_, is_silent);
    if (const std::string error = round_error(); !error.empty()) {
      sample_.clear();
      return respond(error);
    }
    rounds_left > 1 ? read_clocks(rounds_left - 1) : open_members();
  });
}

void BenchCoordinator::open_members() {
  BenchCall call{.operation = BenchOperation::open};
  for (std::size_t i = 0; i < senders_; ++i) {
    call.sender_hashes.push_back(std::to_underlying(hash_name(sample_[i].name)));
  }
  begin_round(std::move(call), [this] {
    const std::string error = round_error();
    if (error.empty()) return respond("");
    begin_round({.operation = BenchOperation::close}, [this, error] { respond(error); });
  });
}

void BenchCoordinator::begin_round(BenchCall call, std::function<void()> then) {
  call_ = std::move(call);
  call_.run = run_;
  after_round_ = std::move(then);
  deadline_ = EventLoop::now() + parts_.timeout;
  for (Sampled& member : sample_) {
    member.status.reset();
    member.call_id = random_seed();
  }
  send_calls();
}

void BenchCoordinator::send_calls() {
  if (EventLoop::now() >= deadline_) return end_round();
  timer_ = parts_.loop.after(bench_call_interval, [this] { send_calls(); });
  for (std::size_t i = 0; i < sample_.size(); ++i) {
    Sampled& member = sample_[i];
    if (member.status) continue;
    // A repeated call keeps its id and its first time. The round trip is then too long, which
    // weakens the bounds on the clock offset but keeps them true.
    if (member.called < deadline_ - parts_.timeout) member.called = EventLoop::now();
    call_.id = member.call_id;
    call_.sender = static_cast<std::uint16_t>(i);
    if (call_.operation == BenchOperation::open) call_.offset_ns = -member.clock.offset().count();
    if (i == 0) {
      parts_.participant.execute(call_,
                                 [this](BenchReply reply) { on_reply({}, std::move(reply)); });
    } else if (member.address) {
      parts_.dispatcher.reply(*member.address, as_bytes(encode_bench_call(call_)));
    } else {
      parts_.dispatcher.send(member.name, as_bytes(encode_bench_call(call_)));
    }
  }
}

void BenchCoordinator::on_reply(const std::optional<ReplyTo>& from, BenchReply reply) {
  const auto member = std::ranges::find(sample_, reply.id, &Sampled::call_id);
  if (!after_round_ || member == sample_.end() || member->status) return;
  member->status = reply.status;
  member->address = from;
  if (call_.operation == BenchOperation::clock) {
    // A hosted member is replaced by its agent, whose name identifies the sender log.
    member->name = reply.report.member;
    member->clock.add({.sent = member->called,
                       .remote = Instant(Duration(reply.now_ns)),
                       .received = EventLoop::now()});
  } else if (reply.status == BenchStatus::ok) {
    member->report = std::move(reply.report);
  }
  if (!std::ranges::all_of(sample_, [](const Sampled& each) { return each.status.has_value(); })) {
    return;
  }
  // The local member may reply from within send_calls(), so the round ends in a timer.
  parts_.loop.cancel(timer_);
  timer_ = parts_.loop.after(Duration::zero(), [this] { end_round(); });
}

void BenchCoordinator::end_round() {
  std::exchange(after_round_, nullptr)();
}

std::string BenchCoordinator::round_error() const {
  for (const Sampled& member : sample_) {
    if (member.status == BenchStatus::ok) continue;
    return fmt::format("{}: member={}", refusal_text(member.status), go_quote(member.name));
  }
  return "";
}

void BenchCoordinator::respond(const std::string& error) {
  if (!error.empty()) return std::exchange(done_, nullptr)({}, error);
  BenchResponse response{.now_ns = EventLoop::now().time_since_epoch().count(),
                         .run = run_,
                         .members = parts_.members.living()};
  for (const Sampled& member : sample_) {
    BenchReport& report = response.reports.emplace_back(member.report);
    report.member = member.name;
    report.responded = member.status == BenchStatus::ok;
    report.uncertainty_ns = static_cast<std::uint64_t>(member.clock.uncertainty().count());
  }
  std::exchange(done_, nullptr)(response, "");
}

}  // namespace starling::agent
