#include "agent/inspect/output.h"

#include <algorithm>
#include <tuple>

#include <fmt/format.h>

#include "agent/api/http/member_json.h"
#include "agent/base/metric_sink.h"
#include "node/member/base/address_text.h"
#include "node/member/base/go_text.h"
#include "node/member/mirror/info.h"
#include "wire/tags.h"

namespace starling::agent::inspect {
namespace {

std::optional<Tags> serf_tags_in(std::string_view meta) {
  Tags tags;
  const auto add = [&](const Tag& tag) { tags[std::string(tag.key)] = tag.value; };
  if (!meta.starts_with('\xff') || !for_each_tag(as_bytes(meta), add)) return std::nullopt;
  return tags;
}

bool is_readable(std::string_view meta) {
  return printable_text(meta) == meta;
}

Json ping_json(const PingResult& result) {
  if (!result) return {{"error", result.error()}};
  return {{"rtt_ms", std::chrono::duration<double, std::milli>(*result).count()}};
}

Json versions_json(unsigned min, unsigned max, unsigned current) {
  return {{"min", min}, {"max", max}, {"version", current}};
}

void collect_pings(MetricSink& sink, const Report& report) {
  const auto each_ping =
      [&](const std::function<void(MetricSink::Labels, const PingResult&)>& add) {
        for (const auto& [peer, reached] : report.pings) {
          add({{"address", format_endpoint(peer)}, {"transport", "udp"}}, reached.udp);
          add({{"address", format_endpoint(peer)}, {"transport", "tcp"}}, reached.tcp);
        }
      };
  sink.family("starling_inspect_reachable", "1 if the address acked the last ping, otherwise 0.");
  each_ping([&](auto labels, const PingResult& ping) { sink.sample(labels, ping.has_value()); });
  sink.family("starling_inspect_rtt_seconds",
              "Round-trip time of the last ping, if the address acked it.");
  each_ping([&](auto labels, const PingResult& ping) {
    if (ping) sink.sample(labels, std::chrono::duration<double>(*ping).count());
  });
}

// Returns "" if the member is unchanged.
std::string member_event(const Table& before, const std::string& name, const Record& record) {
  const auto found = before.find(name);
  if (found == before.end())
    return record.state == MemberState::alive ? "joined" : state_name(record.state);
  const Record& old = found->second;
  if (old.state != record.state) return state_name(record.state);
  const bool same = old.endpoint == record.endpoint && old.meta == record.meta &&
                    old.incarnation == record.incarnation;
  return same || !record.live() ? "" : "updated";
}

}  // namespace

Json metadata_json(std::string_view meta) {
  if (meta.empty()) return Json::object();
  if (const auto tags = serf_tags_in(meta)) return {{"tags", *tags}};
  if (!is_readable(meta)) return {{"hex", decode::to_hex(as_bytes(meta))}};
  // memberlist's size limit also bounds the recursion of the JSON library.
  if (meta.size() <= meta_bytes_max) {
    Json parsed = Json::parse(meta, nullptr, false);
    if (parsed.is_structured()) return {{"json", std::move(parsed)}};
  }
  return {{"text", meta}};
}

std::string metadata_text(std::string_view meta) {
  const auto tags = serf_tags_in(meta);
  if (!tags)
    return is_readable(meta) ? std::string(meta)
                             : fmt::format("0x{}", decode::to_hex(as_bytes(meta)));
  std::string text;
  for (const auto& [key, value] : *tags)
    text += fmt::format("{}{}={}", text.empty() ? "" : ",", key, value);
  return text;
}

std::string address_of(const Record& record) {
  return record.endpoint.address.empty() ? "-" : format_endpoint(record.endpoint);
}

Json record_json(const Report& report, const std::string& name, const Record& record) {
  Json json{{"name", name}, {"status", state_name(record.state)}};
  if (!record.endpoint.address.empty()) {
    json["addr"] = address_of(record);
    json["incarnation"] = to_number(record.incarnation);
  }
  if (const auto& all = record.versions) {
    json["protocol"] = versions_json(all->protocol_min, all->protocol_max, all->protocol_current);
    json["delegate"] = versions_json(all->delegate_min, all->delegate_max, all->delegate_current);
  }
  json["meta"] = metadata_json(record.meta);
  if (const Reachability* const reached = report.pings_of(record)) {
    json["udp"] = ping_json(reached->udp);
    json["tcp"] = ping_json(reached->tcp);
  }
  return json;
}

Json problem_json(const Problem& problem) {
  return {{"kind", problem.kind}, {"subject", problem.subject}, {"detail", problem.detail}};
}

std::string report_json(const Report& report) {
  // Members are serialized one at a time: a tree of JSON metadata can take 20 times its text.
  std::string members;
  for (const auto& [name, record] : report.members) {
    if (!members.empty()) members += ',';
    members += line_of(record_json(report, name, record));
  }
  Json views = Json::array(), problems = Json::array();
  for (const View& view : report.views) {
    if (view.error.empty())
      views.push_back({{"addr", view.address}, {"members", view.table.size()}});
  }
  for (const Problem& problem : report.problems()) problems.push_back(problem_json(problem));
  return fmt::format(R"({{"members":[{}],"views":{},"problems":{}}})", members, line_of(views),
                     line_of(problems));
}

std::string report_metrics(const Report& report) {
  MetricSink sink;
  sink.add("starling_inspect_views", report.views_read(), "Member tables read in the last round.");
  if (report.views_read() == 0) return sink.page();  // the other values would be stale
  sink.family("starling_inspect_members", "Members by status.");
  for (std::size_t state = 0; state < state_names.size(); ++state)
    sink.sample({{"status", state_names[state]}}, report.count(static_cast<MemberState>(state)));
  sink.family("starling_inspect_problems", "Current problems by kind.");
  const std::vector<Problem> problems = report.problems();
  for (const std::string_view kind : problem_kinds)
    sink.sample({{"kind", kind}}, std::ranges::count(problems, kind, &Problem::kind));
  collect_pings(sink, report);
  return sink.page();
}

std::vector<Change> ChangeTracker::update(const Report& report) {
  std::vector<Change> changes;
  for (const auto& [name, record] : report.members) {
    const std::string event = member_event(members_, name, record);
    if (event.empty()) continue;
    const std::string detail =
        fmt::format("{} incarnation={} {}", address_of(record), to_number(record.incarnation),
                    metadata_text(record.meta));
    changes.push_back({event, name, std::string(trim_space(detail))});
  }
  for (const auto& [name, record] : members_) {
    if (!report.members.contains(name)) changes.push_back({"removed", name, address_of(record)});
  }
  std::vector<Problem> problems = report.problems();
  for (const Problem& problem : problems) {
    if (!std::ranges::binary_search(problems_, problem))
      changes.push_back({"problem", problem.subject, problem.kind + ": " + problem.detail});
  }
  const auto key = [](const Problem& problem) { return std::tie(problem.kind, problem.subject); };
  for (const Problem& problem : problems_) {
    if (!std::ranges::binary_search(problems, key(problem), {}, key))
      changes.push_back({"cleared", problem.subject, problem.kind});
  }
  members_ = report.members;
  problems_ = std::move(problems);
  return changes;
}

}  // namespace starling::agent::inspect
