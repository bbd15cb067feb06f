// A fake Backend that completes every request immediately and records the calls.
//
// A test that needs a specific response derives from it or sets one of its fields.
#pragma once

#include <string>
#include <vector>

#include "agent/api/backend.h"
#include "tests/agent/lone_member.h"

namespace starling::agent {

struct FakeBackend : Backend {
  MembersMirror mirror;
  Log lines{LogLevel::err, [](std::string_view) {}};
  std::vector<std::string> asked;
  bool consumer_lags = false;
  BacklogPool consumers{lines, 32U << 20, [this](bool lags) { consumer_lags = lags; }};

  void record(std::string_view what, std::string_view about) {
    asked.push_back(std::string(what) + " " + std::string(about));
  }

  MembersMirror& members() override { return mirror; }
  bool hosts(std::string_view name) const override { return name.ends_with('7'); }
  Log& log() override { return lines; }
  void count(std::string_view, std::uint64_t) override {}
  BacklogPool& backlogs() override { return consumers; }

  EventAdmission submit_event(const EventView& event,
                              const std::shared_ptr<EventSender>&) override {
    record("event", event.name);
    return {EventAdmission::Status::finished};
  }
  void flush_events() override {}
  std::shared_ptr<void> permit_large_request(const std::shared_ptr<EventSender>&) override {
    return std::make_shared<bool>();
  }

  LoneMember member;  // ordered events move only in member.settle()
  order::Ordering& ordering() override { return member.ordering; }
  void on_ordering_space(std::function<void()> callback) override {
    member.waiting_for_space.push_back(std::move(callback));
  }

  void join(const JoinRequest& request, JoinDone done) override {
    record("join", std::to_string(request.existing.size()));
    done({request.existing.size()}, "");
  }
  void leave(const LeaveRequest&, Done done) override { done(""); }
  void update_check(const CheckUpdateRequest&, Done done) override { done(""); }
  void maintenance(const MaintenanceRequest&, MaintenanceDone done) override { done({}, ""); }
  void join_token(const JoinTokenRequest&, TokenDone done) override { done({}, ""); }
  void force_leave(const ForceLeaveRequest& request, Done done) override {
    record("force-leave", request.node);
    done("");
  }
  void change_keys(KeyChange change, const std::string& base64_key, KeysDone done) override {
    record(to_text(change), base64_key);
    done({.messages = {{"a", "no"}}, .num_err = 1, .num_nodes = 2, .num_resp = 2},
         "1/2 nodes reported failure");
  }
  void list_keys(const std::string&, KeysDone done) override {
    done({.keys = std::map<std::string, std::uint64_t>{{"k", 2}}, .num_nodes = 2, .num_resp = 2},
         "");
  }

  // Member "a" acks the query and responds to it.
  QueryTicket send_query(const QueryRequest& request, QueryCallbacks callbacks,
                         Done done) override {
    record("query", request.name);
    done("");
    callbacks.on_ack("a");
    callbacks.on_response("a", "b");
    callbacks.on_done();
    return 1;
  }
  void forget_query(QueryTicket ticket) override { record("forget", std::to_string(ticket)); }
  void respond_to_query(std::uint64_t query, std::string payload, Done done) override {
    record("respond", std::to_string(query) + " " + payload);
    done("");
  }

  void change_tags(const TagsRequest&, Done done) override { done(""); }
  void host_member(const HostMemberRequest& request, Done done) override {
    record("host-member", request.name + " at " + request.advertise);
    done("");
  }
  void unhost_member(const UnhostMemberRequest& request, Done done) override {
    record("unhost-member", request.name);
    done("");
  }
  void change_member_tags(const MemberTagsRequest& request, Done done) override {
    record("member-tags", request.member);
    done("");
  }

  void stats(StatsDone done) override { done({{"agent", {{"name", "x"}}}}); }
  // Only the name "known" exists.
  void coordinate(const CoordinateRequest& request, CoordinateDone done) override {
    done(request.node == "known" ? std::optional(Coordinate{}) : std::nullopt);
  }
  void explain(const ExplainRequest& request, ExplainDone done) override {
    if (request.node != "known") return done({}, "no such member");
    done({.member = ExplainedMember{.name = request.node}}, "");
  }
  void trace_event(const TraceEventRequest& request, TraceEventDone done) override {
    if (request.name != "known") return done({}, "no such event");
    done({.members = request.sample}, "");
  }
  void bench(const BenchRequest& request, BenchDone done) override {
    done({.run = request.run}, "");
  }
  void kv(const KvRequest& request, KvDone done) override {
    if (request.key != "known") return done({}, "no such key");
    done({.entries = {{.key = request.key, .value = "v", .writer = "x", .id = 5}}}, "");
  }
};

}  // namespace starling::agent
