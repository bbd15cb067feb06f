#include "agent/api/http/agent_pages.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "agent/api/http/member_json.h"
#include "agent/base/event_loop.h"
#include "agent/base/random_seed.h"
#include "agent/base/version.h"
#include "agent/status/cell_report.h"
#include "agent/status/top_stats.h"
#include "core/base/rng.h"
#include "node/member/base/durations.h"

namespace starling::agent {
namespace {

using OrderedJson = nlohmann::ordered_json;

// Returns the counters from which top_stats() computes rates.
Stats rate_counters(const Counters& counters) {
  const auto text = [](std::uint64_t number) { return std::to_string(number); };
  return {{"starling",
           {{"probes_sent", text(counters.probes_sent)},
            {"acks_received", text(counters.acks_received)},
            {"packets_in", text(counters.packets_in)},
            {"packets_out", text(counters.packets_out)},
            {"bytes_in", text(counters.bytes_in)},
            {"bytes_out", text(counters.bytes_out)}}}};
}

// Collects coordinate lookups and responds when the last one completes.
struct CoordinateCollector {
  OrderedJson found = OrderedJson::array();
  std::size_t open = 0;
  HttpDone done;

  void complete_one() {
    if (--open == 0) done({.body = line_of({{"coordinates", std::move(found)}}) + "\n"});
  }
};

}  // namespace

void AgentPages::add_to(HttpRoutes& routes) {
  routes.serve("GET /v1/incidents", std::bind_front(&AgentPages::list_incidents, this));
  routes.serve("GET /v1/cells", std::bind_front(&AgentPages::cells, this));
  routes.serve("GET /v1/agent", std::bind_front(&AgentPages::agent, this));
  routes.serve("GET /v1/stats", [this](const HttpRequest&, const HttpDone& done) {
    stats([done](const std::string& json) { done({.body = json + "\n"}); });
  });
  routes.serve("GET /v1/history", std::bind_front(&AgentPages::history, this));
  routes.serve("GET /v1/suspicions", std::bind_front(&AgentPages::suspicions, this));
  routes.serve("GET /v1/coordinates", std::bind_front(&AgentPages::coordinates, this));
}

void AgentPages::stats(std::function<void(const std::string& json)> done) const {
  parts_.backend.stats([this, done = std::move(done)](const Stats& stats) {
    const auto& before = parts_.readings.before();
    const Duration elapsed = before ? EventLoop::now() - before->at : Duration{};
    const std::optional<Stats> then =
        before ? std::optional(rate_counters(before->stats.counters)) : std::nullopt;
    done(line_of(top_json(top_stats(stats, then, elapsed))));
  });
}

void AgentPages::agent(const HttpRequest&, const HttpDone& done) const {
  parts_.backend.stats([this, done](const Stats& stats) {
    const auto text = [&](const char* section, const char* key) {
      const auto at = stats.find(section);
      if (at == stats.end()) return std::string();
      const auto value = at->second.find(key);
      return value == at->second.end() ? std::string() : value->second;
    };
    const auto tags = stats.find("tags");
    done({.body = line_of({{"name", parts_.config.node_name},
                           {"version", program_version},
                           {"bind", parts_.facts.bind},
                           {"advertise", parts_.facts.advertise},
                           {"io", parts_.facts.io},
                           {"shards", parts_.facts.shards},
                           {"profile", parts_.config.profile},
                           {"cell", parts_.config.cell},
                           {"tags", tags == stats.end() ? Tags{} : tags->second},
                           {"members_max", parts_.config.members_max},
                           {"encrypted", text("serf", "encrypted") == "true"},
                           {"keys", std::atoi(text("starling", "keys").c_str())}}) +
                  "\n"});
  });
}

void AgentPages::list_incidents(const HttpRequest&, const HttpDone& done) const {
  parts_.backend.list_incidents(
      {}, [done](const incidents::Report& report, const std::string& error) {
        done(error.empty() ? HttpResponse{.body = incidents::json_of(report) + "\n"}
                           : http_busy(error));
      });
}

void AgentPages::cells(const HttpRequest&, const HttpDone& done) const {
  parts_.backend.cells({}, [done](const CellsResponse& response, const std::string& error) {
    if (!error.empty()) return done(http_busy(error));
    done({.body = line_of(cells_json(response)) + "\n"});
  });
}

void AgentPages::history(const HttpRequest&, const HttpDone& done) const {
  const Duration age = EventLoop::now() - parts_.readings.last_point_at();
  std::string body = fmt::format(
      "{{\"every_s\": {:.0f}, \"last_s_ago\": {:.1f}, \"columns\": [\"alive\", \"leaving\", "
      "\"left\", \"failed\", \"suspicions\", \"queue_age_ms\", \"bytes_in\", \"bytes_out\"], "
      "\"points\": [",
      in_seconds(StatsHistory::point_interval),
      parts_.readings.points().empty() ? 0 : in_seconds(age));
  bool first = true;
  for (const StatsHistory::Point& point : parts_.readings.points()) {
    fmt::format_to(std::back_inserter(body), "{}[{},{},{},{},{},{},{},{}]",
                   std::exchange(first, false) ? "\n" : ",\n", point.alive, point.leaving,
                   point.left, point.failed, point.suspicions, point.queue_age_ms, point.bytes_in,
                   point.bytes_out);
  }
  done({.body = body + "\n]}\n"});
}

void AgentPages::suspicions(const HttpRequest&, const HttpDone& done) const {
  const Instant now = EventLoop::now();
  OrderedJson running = OrderedJson::array(), accusers = OrderedJson::array();
  for (const auto& [name, suspicion] : parts_.history.suspicions(suspicions_max)) {
    const auto row = parts_.backend.members().row_of(name);
    running.push_back({{"name", name},
                       {"row", row ? OrderedJson(*row) : OrderedJson()},
                       {"since_s", in_seconds(now - suspicion->since)},
                       {"incarnation", suspicion->incarnation},
                       {"accusers", suspicion->accusers}});
  }
  for (const Accusations::Accuser& accuser : parts_.accusations.accusers(now, suspicions_max)) {
    accusers.push_back({{"name", accuser.name}, {"times", accuser.times}});
  }
  const auto& last = parts_.readings.last();
  done({.body = line_of({{"running", last ? last->stats.suspicions : 0},
                         {"suspicions", std::move(running)},
                         {"accusers_of_the_last_hour", std::move(accusers)}}) +
                "\n"});
}

void AgentPages::coordinates(const HttpRequest& request, const HttpDone& done) const {
  const MembersMirror& members = parts_.backend.cell_members();
  const std::uint64_t sample =
      std::min<std::uint64_t>(coordinates_max, request.number("sample", 0, UINT64_MAX));
  std::vector<std::string> names{parts_.config.node_name};
  // Each sample is the first live member at or after a random row, so duplicates are possible.
  constexpr std::size_t rows_scanned_max = 64;
  Rng rng(random_seed());
  for (std::uint64_t i = 0; i < sample && members.rows() > 0; ++i) {
    MembersMirror::Walk walk(static_cast<std::uint32_t>(rng.below(members.rows())));
    bool found = false;
    const auto take = [&](const MemberView& member) {
      if (found || !is_live_status(member.status)) return;
      found = true;
      names.emplace_back(member.name);
    };
    for (std::size_t rows = 0; rows < rows_scanned_max && !found; ++rows) {
      if (!members.visit_more(walk, 1, take)) break;
    }
  }
  std::ranges::sort(names.begin() + 1, names.end());
  names.erase(std::unique(names.begin() + 1, names.end()), names.end());
  std::erase_if(names, [&, first = true](const std::string& name) mutable {
    return !std::exchange(first, false) && name == parts_.config.node_name;
  });

  const auto collector = std::make_shared<CoordinateCollector>();
  collector->open = names.size();
  collector->done = done;
  for (const std::string& name : names) {
    parts_.backend.coordinate(
        {.node = name}, [this, collector, name](const std::optional<Coordinate>& known) {
          if (known) {
            const auto member = parts_.backend.members().find(name);
            collector->found.push_back({{"name", name},
                                        {"tags", member ? decode_tags(member->tags) : Tags{}},
                                        {"vector", known->vector},
                                        {"height", known->height},
                                        {"adjustment", known->adjustment},
                                        {"error", known->error}});
          }
          collector->complete_one();
        });
  }
}

}  // namespace starling::agent
