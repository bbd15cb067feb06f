#include "agent/http/propagation.h"

#include <algorithm>
#include <memory>
#include <utility>

#include <fmt/format.h>

#include "agent/http/metrics_page.h"
#include "member/base/durations.h"

namespace starling::agent {
namespace {

// Encoding overhead of a query, and of each member name in it.
constexpr std::size_t query_bytes = 200, name_bytes = 5;
// Lower bound for the configured interval.
constexpr Duration interval_min = std::chrono::seconds(1);

}  // namespace

Propagation::Propagation(EventLoop& loop, Backend& backend, Options options)
    : loop_(loop), backend_(backend), options_(std::move(options)), rng_(options_.seed) {
  if (options_.interval > Duration::zero()) {
    timer_ = loop_.after(std::max(interval_min, options_.interval), [this] { measure(); });
  }
}

std::vector<std::string> Propagation::sample_members() {
  const MembersMirror& members = backend_.cell_members();
  std::vector<std::string> names;
  std::size_t space = options_.query_bytes_max - std::min(options_.query_bytes_max, query_bytes);
  constexpr std::size_t attempts_max = 8 * members_queried_max;
  for (std::size_t i = 0;
       i < attempts_max && names.size() < members_queried_max && members.rows() > 0; ++i) {
    MembersMirror::Walk walk(static_cast<std::uint32_t>(rng_.below(members.rows())));
    members.visit_more(walk, 1, [&](const MemberView& member) {
      const std::size_t bytes = member.name.size() + name_bytes;
      if (member.status != MemberStatus::alive || member.name == options_.own_name) return;
      if (bytes > space || std::ranges::find(names, member.name) != names.end()) return;
      space -= bytes;
      names.emplace_back(member.name);
    });
  }
  return names;
}

void Propagation::measure() {
  timer_ = loop_.after(std::max(interval_min, options_.interval), [this] { measure(); });
  QueryRequest query;
  query.name = query_name;
  query.nodes = sample_members();
  query.want_acks = query.cell_only = true;
  if (query.nodes.empty()) return;
  const Instant sent_at = EventLoop::now();
  const auto pending = std::make_shared<std::size_t>(query.nodes.size());
  QueryCallbacks callbacks;
  callbacks.on_ack = [results = results_, sent_at, pending](std::string_view) {
    if (*pending == 0) return;
    --*pending;
    const double seconds = in_seconds(EventLoop::now() - sent_at);
    for (std::size_t i = 0; i < bounds.size(); ++i) results->within[i] += seconds <= bounds[i];
    results->seconds += seconds;
    ++results->acked;
  };
  callbacks.on_response = [](std::string_view, std::string_view) {};
  callbacks.on_done = [results = results_, pending] {
    results->missed += std::exchange(*pending, 0);
  };
  backend_.send_query(query, std::move(callbacks), [](const std::string&) {});
}

std::string Propagation::metrics() const {
  std::string page;
  if (options_.interval <= Duration::zero()) return page;
  constexpr std::string_view name = "starling_propagation_seconds";
  append_series(page, name, "histogram",
                "Time from sending a propagation query to receiving a member's ack.");
  for (std::size_t i = 0; i < bounds.size(); ++i) {
    fmt::format_to(std::back_inserter(page), "{}_bucket{{le=\"{}\"}} {}\n", name, bounds[i],
                   results_->within[i]);
  }
  fmt::format_to(std::back_inserter(page),
                 "{0}_bucket{{le=\"+Inf\"}} {1}\n{0}_sum {2}\n{0}_count {1}\n", name,
                 results_->acked, results_->seconds);
  constexpr std::string_view missed = "starling_propagation_missed_total";
  append_series(page, missed, "counter",
                "Members that did not ack a propagation query before it timed out.");
  fmt::format_to(std::back_inserter(page), "{} {}\n", missed, results_->missed);
  return page;
}

}  // namespace starling::agent
