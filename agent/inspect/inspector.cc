#include "agent/inspect/inspector.h"

#include <algorithm>
#include <utility>

#include "core/base/endpoint.h"
#include "io/address.h"

namespace starling::agent::inspect {
namespace {

// Hosted members share an endpoint, which the set contains once.
std::set<Endpoint> live_endpoints(const Table& table) {
  std::set<Endpoint> endpoints;
  for (const auto& [name, record] : table) {
    if (record.live()) endpoints.insert(record.endpoint);
  }
  return endpoints;
}

// A response does not name its sender, so a view from an address that no member advertises may
// repeat any other view.
bool is_advertised(const View& view) {
  return std::ranges::any_of(view.table, [&](const auto& entry) {
    return entry.second.live() && io::to_text(entry.second.endpoint) == view.address;
  });
}

// Removes such a view if all of its members were read, or if it equals the view of one.
void remove_repeated_views(std::vector<View>& views) {
  const auto others = std::partition(views.begin(), views.end(), is_advertised);
  const std::span<const View> advertised(views.begin(), others);
  const auto was_read = [&](const Endpoint& peer) {
    return std::ranges::count(advertised, io::to_text(peer), &View::address) > 0;
  };
  const auto is_repeated = [&](const View& view) {
    const std::set<Endpoint> live = live_endpoints(view.table);
    return !live.empty() && (std::ranges::count(advertised, view.table, &View::table) > 0 ||
                             std::ranges::all_of(live, was_read));
  };
  views.erase(std::remove_if(others, views.end(), is_repeated), views.end());
}

}  // namespace

Inspector::Inspector(EventLoop& loop, Options options, const Client::Options& client,
                     OnReport on_report)
    : loop_(loop),
      options_(std::move(options)),
      on_report_(std::move(on_report)),
      client_(loop, client),
      resolver_(loop) {
  start_round();
}

void Inspector::start_round() {
  requested_.clear();
  further_requested_ = false;
  steps_pending_ = options_.addresses.size();
  for (const std::string& address : options_.addresses) {
    resolver_.resolve(address, default_port, [this, address](const Resolver::Answer& answer) {
      if (answer) {
        for (const Endpoint& peer : answer->endpoints)
          read_view({unmapped(peer.address), peer.port});
      } else {
        views_.push_back({.address = address, .error = answer.error()});
      }
      complete_step();
    });
  }
}

void Inspector::read_view(const Endpoint& peer) {
  if (!requested_.insert(peer).second) return;
  ++steps_pending_;
  client_.read_view(peer, [this, peer](View view) {
    unreadable_.erase(peer);
    if (!view.error.empty()) unreadable_.insert(peer);
    views_.push_back(std::move(view));
    complete_step();
  });
}

void Inspector::read_further_views() {
  remove_repeated_views(views_);
  std::set<Endpoint> live;
  std::size_t read = 0;
  for (const View& view : views_) {
    live.merge(live_endpoints(view.table));
    if (view.error.empty()) ++read;
  }
  if (read == 0) live = live_endpoints(report_.members);
  std::erase_if(unreadable_, [&](const Endpoint& peer) { return !live.contains(peer); });
  if (read >= options_.views) return;
  read = static_cast<std::size_t>(std::ranges::count_if(views_, is_advertised));
  for (const bool failed_before : {false, true}) {
    for (const Endpoint& peer : live) {
      if (read + steps_pending_ >= options_.views) return;
      if (unreadable_.contains(peer) == failed_before) read_view(peer);
    }
  }
}

void Inspector::complete_step() {
  if (--steps_pending_ == 0 && !std::exchange(further_requested_, true)) read_further_views();
  if (steps_pending_ > 0) return;
  remove_repeated_views(views_);
  report_.set_views(std::exchange(views_, {}));
  if (options_.ping && pings_pending_ == 0) start_pings();
  if (options_.interval) timer_ = loop_.after(*options_.interval, [this] { start_round(); });
  on_report_(report_, pings_pending_);
}

void Inspector::start_pings() {
  const std::set<Endpoint> live = live_endpoints(report_.members);
  std::erase_if(report_.pings, [&](const auto& entry) { return !live.contains(entry.first); });
  // With an outdated key, every ping would cause an error in a member's log.
  if (report_.views_read() == 0) return;
  pings_pending_ = live.size();
  for (const Endpoint& peer : live) {
    client_.ping(peer, [this, peer](const Reachability& result) {
      report_.pings[peer] = result;
      if (--pings_pending_ == 0) on_report_(report_, 0);
    });
  }
}

}  // namespace starling::agent::inspect
