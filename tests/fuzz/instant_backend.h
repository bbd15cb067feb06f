// A Backend that completes every request at once, with a result that depends only on the request.
// The fuzzer can then compare two runs, and a fuzzed `join` sends no packet.
#pragma once

#include <string>

#include "agent/api/backend.h"
#include "tests/agent/lone_member.h"

namespace starling::agent {

struct InstantBackend : Backend {
  MembersMirror mirror;
  Log lines{LogLevel::err, [](std::string_view) {}};
  BacklogPool consumers{lines, 32U << 20, [](bool) {}};

  MembersMirror& members() override { return mirror; }
  bool hosts(std::string_view name) const override { return name.ends_with('7'); }
  Log& log() override { return lines; }
  void count(std::string_view, std::uint64_t) override {}
  BacklogPool& backlogs() override { return consumers; }

  EventAdmission submit_event(const EventView&, const std::shared_ptr<EventSender>&) override {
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
    done({request.existing.size()}, "");
  }
  void leave(const LeaveRequest&, Done done) override { done(""); }
  void update_check(const CheckUpdateRequest&, Done done) override { done(""); }
  void maintenance(const MaintenanceRequest&, MaintenanceDone done) override { done({}, ""); }
  void join_token(const JoinTokenRequest&, TokenDone done) override { done({}, ""); }
  void force_leave(const ForceLeaveRequest&, Done done) override { done(""); }
  void change_keys(KeyChange, const std::string&, KeysDone done) override {
    done({.messages = {{"a", "no"}}, .num_err = 1, .num_nodes = 2, .num_resp = 2},
         "1/2 nodes reported failure");
  }
  void list_keys(const std::string&, KeysDone done) override {
    done({.keys = std::map<std::string, std::uint64_t>{{"k", 2}}, .num_nodes = 2, .num_resp = 2},
         "");
  }

  // Member "a" acks the query and responds to it.
  QueryTicket send_query(const QueryRequest&, QueryCallbacks callbacks, Done done) override {
    done("");
    callbacks.on_ack("a");
    callbacks.on_response("a", "b");
    callbacks.on_done();
    return 1;
  }
  void forget_query(QueryTicket) override {}
  void respond_to_query(std::uint64_t, std::string, Done done) override { done(""); }

  void change_tags(const TagsRequest&, Done done) override { done(""); }
  void host_member(const HostMemberRequest&, Done done) override { done(""); }
  void unhost_member(const UnhostMemberRequest&, Done done) override { done(""); }
  void change_member_tags(const MemberTagsRequest&, Done done) override { done(""); }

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
