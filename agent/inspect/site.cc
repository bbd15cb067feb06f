#include "agent/inspect/site.h"

#include <algorithm>
#include <functional>
#include <memory>

#include "agent/api/http/member_json.h"
#include "agent/api/http/member_map.h"
#include "agent/base/random_seed.h"
#include "agent/inspect/output.h"

namespace starling::agent::inspect {
namespace {

// The page lists this many problems and counts the others.
constexpr std::size_t problems_listed_max = 6;

events::Member mirror_event(const std::string& name, const Record& record) {
  events::Member event;
  event.name = name;
  event.status = record.state == MemberState::left ? MemberStatus::left : MemberStatus::failed;
  if (record.live()) event.status = MemberStatus::alive;
  event.endpoint = record.endpoint;
  event.versions = record.versions.value_or(Versions{0, 0, 0, 0, 0, 0});
  // The mirror would present the metadata of other programs as a role.
  if (record.meta.starts_with('\xff')) event.meta = as_bytes(record.meta);
  return event;
}

HttpResponse json_response(const Json& json) {
  return {.body = line_of(json) + "\n"};
}

// Calls `send` at the start of the stream and after each report.
class ReportTopic : public StreamTopic {
 public:
  ReportTopic(CallbackList<const Report&>& updates, std::function<void()> send)
      : send_(std::move(send)), subscription_(updates.add([this](const Report&) { send_(); })) {}
  bool send_initial_batch() override {
    send_();
    return false;
  }

 private:
  std::function<void()> send_;
  CallbackHandle subscription_;
};

}  // namespace

Site::Site(EventLoop& loop, Log& log, const std::string& title)
    : mirror_(0, random_seed()),
      backlogs_(log, EventStreams::streams_max * 2 * StreamOutput::waiting_bytes_max, [](bool) {}),
      streams_(loop, backlogs_) {
  add_web_page(routes_, streams_,
               {.loop = loop, .members = mirror_, .suspected = [this] { return suspected_; }});
  member_pages_.add_to(routes_);
  add_routes(title);
  add_topics();
  routes_.add_index();
}

void Site::add_routes(const std::string& title) {
  const auto get = [&](std::string_view path, std::string_view description, HttpHandler handler) {
    routes_.add({.method = "GET",
                 .path = path,
                 .description = description,
                 .privilege = Privilege::read,
                 .handler = std::move(handler)});
  };
  get("/metrics", "Returns Prometheus metrics.", [this](const auto&, const HttpDone& done) {
    done({.body = report_metrics(report_), .type = "text/plain; version=0.0.4; charset=utf-8"});
  });
  get("/v1/inspect", "Returns the latest report.",
      [this](const auto&, const HttpDone& done) { done({.body = report_json(report_) + "\n"}); });
  get("/v1/members/NAME", "Returns a member and its problems.",
      [this](const HttpRequest& request, const HttpDone& done) { done(member(request.name)); });
  get("/v1/agent", "Names the inspected cluster.", [title](const auto&, const HttpDone& done) {
    done(json_response({{"name", title}, {"inspect", true}}));
  });
  get("/v1/stream", "Streams server-sent events for ?topics=.",
      [this](const HttpRequest& request, const HttpDone& done) { streams_.open(request, done); });
}

void Site::add_topics() {
  const auto add = [&](std::string_view topic, const std::function<std::string()>& data) {
    streams_.add(topic, [this, topic, data](const HttpRequest&, StreamOutput& out) {
      return std::make_unique<ReportTopic>(updates_,
                                           [topic, data, &out] { out.send(topic, data()); });
    });
  };
  add("stats", [this] { return stats(); });
  add("counts", [this] {
    return line_of(
        {{"failed", report_.count(MemberState::dead)}, {"suspicions", suspected_.size()}});
  });
  // The page subscribes to these topics, but only a member receives their messages.
  for (const std::string_view topic : {"previews", "suspicions"})
    streams_.add(topic, [](const auto&, auto&) { return std::make_unique<StreamTopic>(); });
}

HttpResponse Site::member(const std::string& name) const {
  const auto found = report_.members.find(name);
  if (found == report_.members.end()) return http_error(404, "no view lists this member");
  Json json = record_json(report_, name, found->second);
  json["problems"] = Json::array();
  for (const Problem& problem : problems_) {
    if (problem.subject == name) json["problems"].push_back(problem_json(problem));
  }
  return json_response(json);
}

std::string Site::stats() const {
  Json listed = Json::array();
  for (std::size_t i = 0; i < std::min(problems_.size(), problems_listed_max); ++i)
    listed.push_back(problem_json(problems_[i]));
  return line_of({{"inspect", true},
                  {"views", report_.views_read()},
                  {"pinged", report_.pings.size()},
                  {"suspected", suspected_},
                  {"problem_count", problems_.size()},
                  {"problems", listed}});
}

void Site::update(const Report& report) {
  // Add before removing: the page would not notice that a row now holds another member.
  suspected_.clear();
  for (const auto& [name, record] : report.members) {
    if (record.state == MemberState::suspect) suspected_.push_back(name);
    const auto old = report_.members.find(name);
    if (old == report_.members.end() || old->second != record)
      mirror_.apply(mirror_event(name, record));
  }
  for (const auto& [name, record] : report_.members) {
    if (report.members.contains(name)) continue;
    events::Member event = mirror_event(name, record);
    event.change = MemberEventKind::reap;
    mirror_.apply(event);
  }
  report_ = report;
  problems_ = report.problems();
  updates_.notify(report_);
}

}  // namespace starling::agent::inspect
