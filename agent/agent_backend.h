// The agent's implementation of Backend, shared by the RPC and HTTP servers.
//
// Translates requests into operations of the node. Also owns the hosted members and the local
// services.
//
// Owned by the agent; control thread only.
#pragma once

#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/api/backend.h"
#include "agent/bench/coordinator.h"
#include "agent/cells.h"
#include "agent/config/config.h"
#include "agent/discovery/local_services.h"
#include "agent/discovery/remote/explain_lookup.h"
#include "agent/discovery/report_file.h"
#include "agent/handlers/filter.h"
#include "agent/host/engine_runner.h"
#include "agent/host/engine_settings.h"
#include "agent/host/hosting.h"
#include "agent/member_services.h"
#include "agent/status/burst_counter.h"
#include "agent/status/history.h"
#include "agent/status/metrics.h"
#include "agent/status/name_search.h"
#include "agent/status/path_query.h"
#include "node/member/mirror/mirror.h"

namespace starling::agent {

class Discovery;

class AgentBackend : public Backend {
 public:
  // All references must outlive the backend.
  struct Parts {
    const Config& config;
    Log& log;
    Metrics& metrics;
    MembersMirror& members;
    MemberHistory& history;
    EngineRunner& engine;
    node::Node& node;
    MemberServices& member_services;
    std::function<void(MetricSink&)> collect;  // adds the metrics of the other components
    // Called when the agent must exit: a client requested a leave, or the local member lost a name
    // conflict.
    std::function<void(bool name_lost)> on_end;
    std::function<Discovery*()> discovery = {};  // returns nullptr until the servers are open
    Cells* cells = nullptr;                      // null in a flat cluster
  };
  // `options` are the engine's options. `scripts` are the event handlers at startup, for stats().
  AgentBackend(Parts parts, const EngineOptions& options, NamedFiles files,
               std::vector<EventScript> scripts);
  AgentBackend(const AgentBackend&) = delete;
  AgentBackend& operator=(const AgentBackend&) = delete;

  // Operations that the agent also calls directly.
  void leave_cluster(Done done);  // see node::Node::leave()
  // Applies the configured services, and a change of the configured tags from `before` to `now`,
  // keeping tags set by clients. A rejected change is retried on the next reload.
  void reload_tags(Tags before, const Tags& now, Done done);
  // Applies the text of an edited `tags_file`. It does not end a maintenance.
  void apply_tags_file(const std::string& text, Done done);
  // Adds the metrics that both stats() and GET /metrics have.
  void collect(MetricSink& sink, const starling::Stats& engine) const;
  const Tags& tags() const { return published_tags_; }    // as peers list them
  std::size_t hosted() const { return hosting_.size(); }  // excludes the local member
  BenchTally& bench_tally() { return bench_participant_.tally(); }
  // Returns an error if `fresh` changes the services and the resulting tags would not fit.
  std::optional<std::string> validate_reload(const Config& fresh) const;

  MembersMirror& members() override {
    return parts_.cells ? parts_.cells->members() : parts_.members;
  }
  MembersMirror& cell_members() override { return parts_.members; }
  std::unique_ptr<ChunkSource> remote_members(const MembersFilteredRequest& request) override {
    return parts_.cells ? parts_.cells->remote_members(request) : nullptr;
  }
  void list_incidents(const IncidentsRequest&, IncidentsDone done) override {
    parts_.node.report_incidents([done](const incidents::Report& report) { done(report, ""); });
  }
  void cells(const CellsRequest&, CellsDone done) override {
    parts_.cells ? parts_.cells->list(std::move(done)) : done({}, "");
  }
  bool hosts(std::string_view name) const override { return hosting_.hosts(name); }
  bool retains(std::string_view name) const override;
  Log& log() override { return parts_.log; }
  void count(std::string_view metric, std::uint64_t times) override {
    parts_.metrics.count(metric, {.sum = static_cast<double>(times), .times = times});
  }
  BacklogPool& backlogs() override { return backlogs_; }

  EventAdmission submit_event(const EventView& event,
                              const std::shared_ptr<EventSender>& sender) override;
  void flush_events() override { parts_.engine.commands().flush(); }
  std::shared_ptr<void> permit_large_request(const std::shared_ptr<EventSender>& sender) override {
    return parts_.engine.commands().user_events().permit_large_request(sender);
  }

  order::Ordering& ordering() override { return parts_.member_services.ordering(); }
  void on_ordering_space(std::function<void()> callback) override {
    parts_.member_services.on_ordering_space(std::move(callback));
  }

  void join(const JoinRequest& request, JoinDone done) override {
    parts_.node.join(request.existing, request.replay,
                     [done](std::size_t reached, const Error& error) { done({reached}, error); });
  }
  void leave(const LeaveRequest&, Done done) override;
  void force_leave(const ForceLeaveRequest& request, Done done) override;
  void change_keys(KeyChange change, const std::string& base64_key, KeysDone done) override {
    parts_.node.request_keys(change, base64_key, std::move(done));
  }
  void join_token(const JoinTokenRequest& request, TokenDone done) override;
  void list_keys(const std::string& base64_proof, KeysDone done) override {
    parts_.node.request_keys(std::nullopt, base64_proof, std::move(done));
  }

  QueryTicket send_query(const QueryRequest& request, QueryCallbacks callbacks, Done done) override;
  void forget_query(QueryTicket ticket) override { parts_.node.forget_query(ticket); }
  void respond_to_query(std::uint64_t query, std::string payload, Done done) override;

  void change_tags(const TagsRequest& request, Done done) override;
  void host_member(const HostMemberRequest& request, Done done) override;
  void update_check(const CheckUpdateRequest& request, Done done) override {
    done(services_.update(request));
  }
  void maintenance(const MaintenanceRequest& request, MaintenanceDone done) override;
  void unhost_member(const UnhostMemberRequest& request, Done done) override;
  void change_member_tags(const MemberTagsRequest& request, Done done) override;

  void stats(StatsDone done) override;
  void coordinate(const CoordinateRequest& request, CoordinateDone done) override;
  void explain(const ExplainRequest& request, ExplainDone done) override;
  void trace_event(const TraceEventRequest& request, TraceEventDone done) override;
  void bench(const BenchRequest& request, BenchDone done) override {
    bench_coordinator_.execute(request, std::move(done));
  }
  void kv(const KvRequest& request, KvDone done) override;

 private:
  std::expected<StopRule, std::string> rule_for(std::string_view event,
                                                std::string_view requested) const;
  // The tags of the configuration and of clients; see publish_tags().
  const Tags& own() const { return parts_.node.tags.get(); }
  std::expected<node::FittedTags, std::string> fit(const Tags& wanted);
  std::string tags_file_content() const;
  Stats stats_from(const starling::Stats& engine) const;
  // Scans all members in batches, yielding to the event loop between batches, then calls `then`.
  void search(const std::shared_ptr<NameSearch>& names, std::function<void()> then);
  void explain_in_cell(const std::string& name, ExplainDone done);
  // Returns the paths that `explain` shows. Only the local member's entry has a report.
  std::vector<ObserverPath> paths_of(const Explanation& explanation,
                                     const std::vector<std::string>& observers) const;
  // Resolves the names of the relays, adds `paths` to `explained`, and calls `done` with it.
  void respond_with_paths(ExplainResponse explained, std::vector<ObserverPath> paths,
                          ExplainDone done);

  const Parts parts_;
  member::Member& member_;
  Hosting hosting_;
  ReportFile report_file_{parts_.engine.loop(), member_.context(), report_file_path(parts_.config)};
  LocalServices services_{parts_.engine.loop(), parts_.log,
                          [this](Done done) { parts_.node.tags.set(own(), std::move(done)); },
                          std::bind_front(&ReportFile::save, &report_file_)};
  Tags published_tags_;
  std::string edited_tags_;  // the text of `tags_file` at the last reload
  PathQuery path_query_;
  std::optional<ExplainLookup> explain_lookup_;  // in a fleet
  BacklogPool backlogs_;
  BurstCounter event_requests_, event_warnings_;  // limit the log lines
  BenchParticipant bench_participant_{
      {.engine = parts_.engine,
       .dispatcher = member_.direct(),
       .members = parts_.members,
       .own_name = parts_.config.node_name,
       .disabled = parts_.config.disable_bench,
       .ordering = &parts_.member_services.ordering(),
       .gossip_rate_max = static_cast<std::uint64_t>(parts_.config.event_gossip_rate)}};
  BenchCoordinator bench_coordinator_{{.loop = parts_.engine.loop(),
                                       .dispatcher = member_.direct(),
                                       .members = parts_.members,
                                       .participant = bench_participant_}};
  const SwimOptions swim_;
  // Set after a reload's tag change was rejected: the configured tags from before that reload.
  std::optional<Tags> tags_before_rejection_;
  const std::vector<EventScript> scripts_;
};

}  // namespace starling::agent
