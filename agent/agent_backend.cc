#include "agent/agent_backend.h"

#include <algorithm>
#include <thread>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "agent/api/http/metrics_page.h"
#include "agent/base/dns/addresses.h"
#include "agent/base/version.h"
#include "agent/config/changes.h"
#include "agent/config/event_rules.h"
#include "agent/config/join_token.h"
#include "agent/config/tag_space.h"
#include "agent/discovery/discovery.h"
#include "agent/status/event_trace.h"
#include "agent/status/explain.h"
#include "core/serf/event_limits.h"
#include "core/swim/scaling.h"
#include "io/storage/text_file.h"
#include "node/member/base/go_text.h"
#include "node/member/commands/command_error.h"
#include "node/member/mirror/tag_text.h"

namespace starling::agent {
namespace {

#ifdef __aarch64__
constexpr const char* go_architecture = "arm64";
#else
constexpr const char* go_architecture = "amd64";
#endif

// A leave on a signal has three seconds in all. The stop waits for what remains.
constexpr Duration leave_drain_max = std::chrono::milliseconds(250);
constexpr std::size_t suspicions_shown_max = 32;
constexpr unsigned event_request_lines_max = 50;  // per second
constexpr std::size_t logged_payload_bytes_max = 512;

// Drops a client's tag whose instance is now configured. It would otherwise return, without checks,
// when that definition is removed.
Tags without_configured_instances(Tags tags, const Config& config) {
  for (const ServiceState& service : initial_states(config)) {
    if (!config.tags.contains(service.key) && tags.contains(service.key) &&
        service_of(service.key, tags[service.key]).value_or(ServiceTag{}).up)
      tags.erase(service.key);
  }
  return tags;
}

}  // namespace

AgentBackend::AgentBackend(Parts parts, const EngineOptions& options, NamedFiles files,
                           std::vector<EventScript> scripts)
    : parts_(std::move(parts)),
      member_(parts_.engine.member()),
      hosting_(parts_.engine, parts_.log,
               {.own_name = options.name,
                .own_advertise = options.advertise,
                .protocol = options.versions.delegate_current},
               std::move(files.hosted)),
      edited_tags_(io::read_text_file(parts_.config.tags_file).value_or("")),
      path_query_(parts_.engine, member_.direct()),
      backlogs_(parts_.log, static_cast<std::size_t>(parts_.config.consumer_memory),
                [this](bool lags) { parts_.engine.set_consumer_lag(lags); }),
      event_requests_(parts_.engine.loop(), event_request_lines_max,
                      [this](std::string_view, std::uint64_t count) {
                        parts_.log.debug("agent: Requested further user events: count={}", count);
                      }),
      event_warnings_(parts_.engine.loop(), 1,
                      [this](std::string_view, std::uint64_t count) {
                        parts_.log.warn(
                            "agent: Serf members will not receive further events: count={}", count);
                      }),
      swim_(options.swim),
      scripts_(std::move(scripts)) {
  EngineRunner::Hooks& hooks = parts_.engine.hooks();
  hooks.hosted = [this] { return hosting_.names(); };
  hooks.hosted_count = [this] { return hosted(); };
  hooks.hosts = [this](std::string_view name) { return hosting_.is_hosted_member(name); };
  hooks.on_name_lost = [this](const std::string& name) {
    if (name == parts_.config.node_name) return parts_.on_end(true);
    hosting_.abandon(name);
  };
  if (parts_.cells != nullptr)
    explain_lookup_.emplace(parts_.cells->fleet_node(),
                            std::bind_front(&AgentBackend::explain_in_cell, this));
  if (!options.keyring.empty() && !(options.verify_incoming && options.verify_outgoing)) {
    parts_.log.warn(
        "agent: Encryption is not enforced; set encrypt_verify_outgoing and "
        "encrypt_verify_incoming once all members have the key");
  }
  services_.set(configured_services(parts_.config));
  services_.restore(files.reports);
  static_cast<void>(fit(files.tags));  // engine_options() has checked them
  parts_.node.tags.restore(without_configured_instances(std::move(files.tags), parts_.config),
                           files.runtime_tags,
                           {.fit = std::bind_front(&AgentBackend::fit, this),
                            .file_content = [this] { return tags_file_content(); }});
  parts_.engine.commands().user_events().on_warning([this](std::string_view warning) {
    if (event_warnings_.add()) parts_.log.warn("agent: {}", warning);
  });
}

void AgentBackend::leave_cluster(Done done) {
  parts_.log.routine("leave").info("agent: requesting graceful leave from Serf");
  if (parts_.node.is_leaving() && !parts_.node.has_left()) return done("Leave already in progress");
  parts_.node.leave({leave_drain_max, parts_.config.broadcast_timeout}, std::move(done));
}

void AgentBackend::leave(const LeaveRequest&, Done done) {
  parts_.log.routine("leave").info("agent.ipc: Graceful leave triggered");
  leave_cluster([this, done = std::move(done)](const Error& error) {
    if (!error.empty()) {
      parts_.log.refused("leave-failed").err("agent.ipc: leave failed: {}", error.text);
    }
    done(error);
    parts_.on_end(false);
  });
}

void AgentBackend::force_leave(const ForceLeaveRequest& request, Done done) {
  parts_.log.routine("force-leave").info("agent: Force leaving node: {}", request.node);
  parts_.node.force_leave(request.node, request.prune, std::move(done));
}

void AgentBackend::join_token(const JoinTokenRequest& request, TokenDone done) {
  constexpr std::size_t seeds_max = 5, rows_scanned_max = 8192;
  const Config& config = parts_.config;
  if (member_.keys().keyring().empty())
    return done({}, {ErrorCode::unsupported,
                     "the cluster is not encrypted; start its first agent with -bootstrap"});
  if (!member_.keys().allows_queries() ||
      !member_.context().gate.check({member::CommandKind::keys, "list-keys"}).empty())
    return done({}, {ErrorCode::denied,
                     "key_queries or the policy protects the keys; copy the keyring file instead"});
  JoinToken token{.seeds = request.seeds,
                  .label = config.label,
                  .profile = config.profile,
                  .cell = config.cell.empty() ? "" : "auto"};
  for (const AesKey& key : member_.keys().keyring().keys())
    token.keys.push_back(base64_encode(as_text(key.bytes())));
  const auto add_seed = [&](const MemberView& member) {
    if (!request.seeds.empty() || token.seeds.size() == seeds_max ||
        member.status != MemberStatus::alive)
      return;
    const std::string address = format_endpoint(member.endpoint);
    if (std::ranges::count(token.seeds, address) == 0) token.seeds.push_back(address);
  };
  if (const auto self = parts_.members.find(config.node_name)) add_seed(*self);
  MembersMirror::Walk walk(0);
  parts_.members.visit_more(walk, rows_scanned_max, add_seed);
  const std::string text = encode_join_token(token);
  if (const auto valid = decode_join_token(text); !valid)
    return done({}, {ErrorCode::invalid, valid.error()});
  parts_.log.routine("join-token").info("agent: A client has received a join token");
  done({text}, {});
}

EventAdmission AgentBackend::submit_event(const EventView& event,
                                          const std::shared_ptr<EventSender>& sender) {
  using Status = EventAdmission::Status;
  if (event.benchmark && parts_.config.disable_bench) {
    return {Status::finished, "benchmark events are disabled: the agent runs with -disable-bench"};
  }
  // A benchmark reports the rule that it has requested, so event_gossip must not replace that.
  const auto rule =
      rule_for(event.name, event.benchmark && event.gossip.empty() ? "auto" : event.gossip);
  if (!rule) return {Status::finished, {ErrorCode::invalid, rule.error()}};
  const commands::UserEvent command{.name = event.name,
                                    .payload = as_bytes(event.payload),
                                    .coalesce = event.coalesce,
                                    .gossip = *rule,
                                    .starling_only = event.starling_only,
                                    .benchmark = event.benchmark};
  const auto scope = event.cell_only || event.benchmark ? node::Scope::cell : node::Scope::fleet;
  if (parts_.cells != nullptr && scope == node::Scope::fleet && !event.gossip.empty() &&
      *rule != StopRule{})
    return {Status::finished,
            {ErrorCode::invalid, "a stop rule applies within one cell; add -scope=cell"}};
  EventAdmission admission = parts_.node.submit_event(command, scope, sender);
  if (admission.status != Status::queued) return admission;
  if (!event.benchmark && event_requests_.add()) {
    parts_.log.debug("agent: Requesting user event send: {}. Coalesced: {}. Payload: {}",
                     event.name.substr(0, user_event_bytes_sane), event.coalesce,
                     go_quote(event.payload.substr(0, logged_payload_bytes_max)));
  }
  return {};
}

// Returns the event's stop rule: the requested one if given, otherwise the configured one.
std::expected<StopRule, std::string> AgentBackend::rule_for(std::string_view event,
                                                            std::string_view requested) const {
  if (requested.empty()) return rule_for_event(parts_.config.event_gossip, event);
  return parse_gossip(requested);
}

QueryTicket AgentBackend::send_query(const QueryRequest& request, QueryCallbacks callbacks,
                                     Done done) {
  QueryParams params{.name = request.name,
                     .payload = request.payload.value_or(""),
                     .nodes = request.nodes,
                     .tags = request.tags.value_or(Tags{}),
                     .timeout = Duration(request.timeout_ns),
                     .want_acks = request.want_acks,
                     .relay_factor = static_cast<std::uint8_t>(request.relay_factor)};
  // The payload of an internal query, which the node refuses, may be a key.
  if (!params.name.starts_with(internal_query_prefix))
    parts_.log.routine("query-request")
        .debug("agent: Requesting query send: {}. Payload: {}", params.name,
               go_quote(params.payload));
  const auto started = [this, done = std::move(done)](const Error& error) {
    if (!error.empty())
      parts_.log.refused("query-request-failed")
          .warn("agent: failed to start user query: {}", error.text);
    done(error);
  };
  return parts_.node.send_query(std::move(params),
                                request.cell_only ? node::Scope::cell : node::Scope::fleet,
                                std::move(callbacks), started);
}

void AgentBackend::respond_to_query(std::uint64_t query, std::string payload, Done done) {
  member_.queries().respond(query, std::move(payload), std::move(done));
}

void AgentBackend::change_tags(const TagsRequest& request, Done done) {
  Tags changed = own();
  for (const std::string& key : request.delete_tags) changed.erase(key);
  for (const auto& [key, value] : request.tags) changed[key] = value;
  // Only the state of a configured instance can be set, which starts or ends its maintenance.
  for (const ServiceState& service : services_.states()) {
    const std::string& key = service.key;
    if (!request.tags.contains(key) && std::ranges::count(request.delete_tags, key) == 0) continue;
    const auto wanted = service_of(key, changed[key]), defined = service_of(key, service.value);
    if (!wanted || wanted->endpoint(defined->address) != defined->endpoint({}))
      return done({ErrorCode::invalid, "the configuration defines " + key +
                                           "; edit and reload it, or use 'starling maintenance'"});
    changed.erase(key);
    // A default id is the service's name, which would also select its other instances.
    const std::vector<std::string> selectors = selectors_of(service);
    const bool shared =
        defined->id.empty() && std::ranges::count(configured_services(parts_.config), defined->name,
                                                  &ServiceSpec::name) > 1;
    // A deploy's own drain must not replace or end the operator's maintenance.
    const auto end_drain = [&](const std::string& selector) {
      const auto state = changed.find(maintenance_key(selector));
      if (state != changed.end() && !state->second.starts_with("maintenance")) changed.erase(state);
    };
    end_drain(selectors[1]);
    if (!shared) end_drain(selectors[0]);
    if (!wanted->up) {
      changed.emplace(maintenance_key(selectors[shared ? 1 : 0]), wanted->state);
      continue;
    }
    if (!maintenance_state(changed, service).empty())
      return done({ErrorCode::invalid, key + " is in maintenance; use 'starling maintenance end'"});
  }
  parts_.node.tags.set(std::move(changed), std::move(done));
}

void AgentBackend::maintenance(const MaintenanceRequest& request, MaintenanceDone done) {
  constexpr std::size_t reason_bytes_max = 128;
  if (request.reason.size() > (request.enable ? reason_bytes_max : 0))
    return done({}, {ErrorCode::invalid, "only a start takes a reason, of at most 128 bytes"});
  const std::string name = to_lower(request.service);
  MaintenanceResponse response{.stored = !state_paths(parts_.config).tags.empty()};
  Tags changed = own();
  const bool existed = changed.erase(maintenance_key(name)) > 0;
  if (request.enable) changed[maintenance_key(name)] = trim_space("maintenance " + request.reason);
  for (const ServiceState& service : services_.states()) {
    const std::vector<std::string> selectors = selectors_of(service);
    if (std::ranges::count(selectors, name) == 0) continue;
    if (!request.enable && !name.empty()) changed.erase(service.key);
    const bool held = !request.enable && !maintenance_state(changed, service).empty();
    (held ? response.remaining : response.instances).push_back(selectors.front());
  }
  if (!name.empty() && !existed && response.instances.empty() && response.remaining.empty())
    return done({}, {ErrorCode::not_found,
                     "this agent's configuration has no such service; change a service that is "
                     "only a tag with 'starling tags'"});
  parts_.log.routine("maintenance")
      .info("agent: Maintenance {}: instances={}", request.enable ? "starts" : "ends",
            fmt::format("{}", fmt::join(response.instances, ",")));
  parts_.node.tags.set(std::move(changed), std::bind_front(std::move(done), response));
}

std::expected<node::FittedTags, std::string> AgentBackend::fit(const Tags& wanted) {
  auto published = publish_tags(wanted, services_.states(), parts_.config);
  if (!published) return std::unexpected(published.error());
  if (published->shortened) {
    parts_.log.refused("service-reasons")
        .warn(
            "agent: Tags are full, so peers do not see why a check fails; remove or shorten tags");
  }
  published_tags_ = std::move(published->tags);
  return node::FittedTags{wanted, std::move(published->meta)};
}

// A check result leaves the file as it is.
std::string AgentBackend::tags_file_content() const {
  const Config& config = parts_.config;
  if (config.tags_file.empty())
    return runtime_tags(own(), tags_before_rejection_.value_or(own_tags(config)), config).text();
  // Saving the operator's own text succeeds even if the file is read-only.
  const Tags tags = tags_for_file(own(), config);
  const auto edited = node::decode_tags_file(edited_tags_, config.tags_file);
  return edited && tags_for_file(*edited, config) == tags ? edited_tags_ : node::tags_text(tags);
}

std::optional<std::string> AgentBackend::validate_reload(const Config& fresh) const {
  if (parts_.cells != nullptr && fresh.zone != parts_.config.zone)
    return "Failed to reload configs: the zone of an agent in a cell changes only at a restart";
  if (fresh.services == parts_.config.services) return std::nullopt;
  const Config next = reloaded(parts_.config, fresh);
  const Tags before = tags_before_rejection_.value_or(own_tags(parts_.config));
  const auto fitted =
      publish_tags(reloaded_tags(own(), before, own_tags(next)), initial_states(next), next);
  if (fitted) return std::nullopt;
  return "Failed to reload configs: " + fitted.error();
}

bool AgentBackend::retains(std::string_view name) const {
  const Discovery* const discovery = parts_.discovery ? parts_.discovery() : nullptr;
  return discovery != nullptr && discovery->retains(name);
}

void AgentBackend::reload_tags(Tags before, const Tags& now, Done done) {
  if (tags_before_rejection_) before = *std::exchange(tags_before_rejection_, std::nullopt);
  const Tags reloaded_set =
      without_configured_instances(reloaded_tags(own(), before, now), parts_.config);
  services_.set(configured_services(parts_.config));
  const auto published = publish_tags(reloaded_set, services_.states(), parts_.config);
  if (reloaded_set == own() && published && published->tags == tags() &&
      !parts_.node.tags.file_is_outdated())
    return done("");
  parts_.node.tags.set(reloaded_set, std::move(done));
  if (reloaded_set != own()) tags_before_rejection_ = std::move(before);
}

void AgentBackend::apply_tags_file(const std::string& text, Done done) {
  const Config& config = parts_.config;
  auto edited = node::decode_tags_file(text, config.tags_file);
  if (!edited) return done({ErrorCode::invalid, edited.error()});
  const Tags saved = tags_for_file(own(), config);
  const bool is_old =
      std::exchange(edited_tags_, text) == text || parts_.node.tags_file.has_saved(text);
  const bool unsaved = parts_.node.tags_file.pending();
  if (*edited == saved && !unsaved) return done({});
  if (*edited != saved && unsaved && is_old)
    return done(
        {ErrorCode::not_saved,
         "it lacks a client's change, which stays in effect; edit it, or make it writable"});
  for (const auto& tag : saved) {
    if (tag.first.starts_with(maintenance_key(""))) edited->insert(tag);
  }
  Tags next = reloaded_tags(own(), saved, tags_for_file(*edited, config));
  next.merge(own_tags(config));
  if (next != own()) return parts_.node.tags.set(std::move(next), std::move(done));
  parts_.node.tags_file.save(tags_file_content(), std::move(done));
}

void AgentBackend::host_member(const HostMemberRequest& request, Done done) {
  const auto invalid =
      parts_.config.validate_node_names ? validate_node_name(request.name) : std::nullopt;
  if (invalid) return done({ErrorCode::invalid, *invalid});
  if (const Error error = parts_.node.admit(); !error.empty()) return done(error);
  if (parts_.cells == nullptr) return hosting_.host(request, std::move(done));
  fleet::Node& fleet = parts_.cells->fleet_node();
  const auto endpoint = hosted_endpoint(request.advertise, fleet.topology.options().advertise);
  // The engine checks the names of its cell.
  const auto row = parts_.members.find(request.name);
  if (!endpoint || (row && member::is_live_status(row->status)))
    return hosting_.host(request, std::move(done));
  // A directory learns of a departure after the cell.
  const Endpoint former = row ? row->endpoint : *endpoint;
  // As in a flat cluster, a name that cannot be checked during a partition counts as free.
  const auto on_located = [=, this](const std::expected<Endpoint, Error>& holder) {
    if (holder && !same_endpoint(*holder, *endpoint) && !same_endpoint(*holder, former))
      return done("name is in use by a live member of another cell");
    const Error error = parts_.node.admit();
    error.empty() ? hosting_.host(request, done) : done(error);
  };
  fleet.requests.locate_listed(request.name, on_located);
}

void AgentBackend::unhost_member(const UnhostMemberRequest& request, Done done) {
  hosting_.unhost(request, std::move(done));
}

void AgentBackend::change_member_tags(const MemberTagsRequest& request, Done done) {
  if (request.member == parts_.config.node_name) {
    return change_tags({.tags = request.tags, .delete_tags = request.delete_tags}, std::move(done));
  }
  if (const Error error = parts_.node.admit(); !error.empty()) return done(error);
  hosting_.change_tags(request, std::move(done));
}

void AgentBackend::stats(StatsDone done) {
  parts_.engine.commands().request_stats(
      [this, done = std::move(done)](const starling::Stats* stats) {
        done(stats_from(stats == nullptr ? starling::Stats{} : *stats));
      });
}

void AgentBackend::collect(MetricSink& sink, const starling::Stats& engine) const {
  collect_engine(sink, engine);
  sink.detail("io", parts_.engine.transport().name());
  sink.detail("hosted", engine.hosted);
  sink.detail("leaving", engine.members_leaving);
  sink.detail("membership_queue", engine.membership_queue);
  sink.detail("membership_queue_age_ms", engine.membership_age_ms);
  sink.detail("intent_queue_age_ms", engine.intent_age_ms);
  sink.detail("event_queue_age_ms", engine.event_age_ms);
  sink.detail("query_queue_age_ms", engine.query_age_ms);
  sink.detail("key_fingerprints", member::key_fingerprints(member_.keys().keyring()));
  sink.detail("key_queries", member_.keys().allows_queries());
  sink.detail("key_queries_refused", member_.keys().queries_refused());
  sink.detail("keys", member_.keys().keyring().keys().size());
  sink.detail("incidents", parts_.node.incident_list.report().open.size());
  sink.add("starling_commands_denied_total", member_.context().gate.denied(),
           "Commands, KV entries and sequencer tags that the policy has denied.");
  sink.add("starling_stream_events_missed_total", backlogs_.missed_by_clients,
           "Events and log lines that an RPC or HTTP client missed because it was too slow.");
  sink.family(
      "starling_service_up",
      "1 if a local service instance receives traffic, or 0 if it is down or in maintenance.");
  for (const ServiceTag& instance : services_of(encode_tags(tags()), {}))
    sink.sample({{"service", instance.name}, {"id", instance.instance_id()}}, instance.up);
  parts_.member_services.collect(sink);
  parts_.collect(sink);
}

Stats AgentBackend::stats_from(const starling::Stats& engine) const {
  const auto text = [](auto number) { return std::to_string(number); };
  const std::string cores = text(std::max(1U, std::thread::hardware_concurrency()));
  Stats stats;
  stats["agent"] = {{"name", parts_.config.node_name}};
  stats["runtime"] = {{"os", "linux"},
                      {"arch", go_architecture},
                      {"version", "starling " + std::string(program_version)},
                      {"max_procs", cores},
                      {"goroutines", "0"},
                      {"cpu_count", cores}};
  stats["serf"] = {{"members", text(engine.members)},
                   {"failed", text(engine.members_failed)},
                   {"left", text(engine.members_left)},
                   {"health_score", text(engine.health_score)},
                   {"member_time", text(engine.member_time)},
                   {"event_time", text(engine.event_time)},
                   {"query_time", text(engine.query_time)},
                   {"intent_queue", text(engine.intent_queue)},
                   {"event_queue", text(engine.event_queue)},
                   {"query_queue", text(engine.query_queue)},
                   {"encrypted", engine.encrypted ? "true" : "false"}};
  if (!parts_.config.disable_coordinates) {
    stats["serf"]["coordinate_resets"] = text(engine.counters.coordinate_resets);
  }
  stats["tags"] = tags();
  stats["event_handlers"] = {};
  for (const EventScript& script : scripts_) {
    const EventFilter& filter = script.filter;
    const std::string delay =
        filter.delay > Duration::zero() ? "+" + format_duration(filter.delay) : "";
    stats["event_handlers"][filter.kind + delay + ":" + filter.name] = script.command;
  }
  MetricSink sink;
  collect(sink, engine);
  stats["starling"] = sink.stats();
  // The next two sections appear only when non-empty, so that the output usually has the same
  // sections as Serf's.
  for (const auto& [name, suspicion] : parts_.history.suspicions(suspicions_shown_max)) {
    stats["suspicions"][std::string(name)] =
        fmt::format("{} s, by {}", age_text(EventLoop::now(), suspicion->since),
                    fmt::join(suspicion->accusers, ", "));
  }
  const Instant now = EventLoop::now();
  for (const MemberHistory::HeartbeatGap& silence : parts_.history.silences(now)) {
    stats["missed_heartbeats"][silence.name] = fmt::format(
        "{:.0f} ms, {} s ago", in_seconds(silence.length) * 1000, age_text(now, silence.ended));
  }
  return stats;
}

void AgentBackend::coordinate(const CoordinateRequest& request, CoordinateDone done) {
  const commands::Coordinate command{.name = request.node};
  parts_.engine.commands().send(command, [done = std::move(done)](const events::Done& answer) {
    if (answer.payload.empty()) return done(std::nullopt);
    const auto known = decode_ping_payload(answer.payload);
    done(known ? std::optional(*known) : std::nullopt);
  });
}

void AgentBackend::explain(const ExplainRequest& request, ExplainDone done) {
  if (explain_lookup_) return explain_lookup_->explain(request.node, done);
  explain_in_cell(request.node, std::move(done));
}

void AgentBackend::explain_in_cell(const std::string& name, ExplainDone done) {
  // No member name is longer than this, so reject it before it takes space in the command ring.
  if (name.size() > 255) return done({}, "node name is too long");
  parts_.engine.commands().send(
      commands::Explain{.name = name},
      [this, name, done = std::move(done)](const events::Done& answer) {
        const auto explanation = decode_explanation(answer.payload);
        if (!explanation) return done({}, command_error(answer, "no response from the engine"));
        const std::size_t accusers =
            explanation->suspicion ? std::size_t{1} + explanation->confirmations : 0;
        const auto names =
            std::make_shared<NameSearch>(name, std::span(explanation->accusers).first(accusers));
        const auto respond = [this, name, names, explanation = *explanation, done] {
          const auto name_of = [&](NameHash hash) { return names->name_of(hash); };
          const ExplainResponse explained = agent::explain(
              name, explanation, parts_.history.find(name), name_of, names->observers());
          if (explained.empty()) return done({}, "unknown member " + go_quote(name));
          path_query_.ask(name, paths_of(explanation, names->observers()),
                          [this, explained, done](std::vector<ObserverPath> paths) {
                            respond_with_paths(explained, std::move(paths), done);
                          });
        };
        if (accusers == 0 && !explanation->detect) return respond();
        search(names, respond);
      });
}

std::vector<ObserverPath> AgentBackend::paths_of(const Explanation& explanation,
                                                 const std::vector<std::string>& observers) const {
  std::vector<ObserverPath> paths;
  if (!explanation.detect || explanation.status != MemberStatus::alive) return paths;
  const std::string& own_name = parts_.config.node_name;
  // After a membership change, the engine may briefly observe other members than the ring implies.
  if (explanation.observed || std::ranges::find(observers, own_name) != observers.end()) {
    paths.push_back({.observer = own_name, .report = path_report_of(explanation)});
  }
  for (const std::string& observer : observers) {
    if (observer != own_name) paths.push_back({.observer = observer});
  }
  return paths;
}

void AgentBackend::respond_with_paths(ExplainResponse explained, std::vector<ObserverPath> paths,
                                      ExplainDone done) {
  std::vector<Endpoint> relays;
  for (ObserverPath& path : paths) {
    path.has_other_cause =
        explained.member && parts_.node.locator.explains(path.observer, explained.member->name);
    if (path.report && !path.report->relay.address.empty()) relays.push_back(path.report->relay);
  }
  // A probe reaches the member and fails within about two intervals. The suspicion then runs for
  // its minimum time, because peers confirm it.
  const Duration swim_time =
      2 * swim_.probe_interval +
      suspicion_timeout(swim_.suspicion_mult, static_cast<std::uint32_t>(parts_.members.living()),
                        swim_.probe_interval);
  const auto names = std::make_shared<NameSearch>("", std::span<const NameHash>(), relays);
  auto respond = [names, swim_time, explained = std::move(explained), paths = std::move(paths),
                  done = std::move(done)]() mutable {
    for (ObserverPath& path : paths) {
      if (path.report) path.relay_name = names->name_at(path.report->relay);
    }
    add_paths(explained, paths, swim_time);
    done(explained, "");
  };
  if (relays.empty()) return respond();
  search(names, std::move(respond));
}

void AgentBackend::search(const std::shared_ptr<NameSearch>& names, std::function<void()> then) {
  constexpr std::size_t rows_per_poll = 8192;  // about 0.2 ms
  if (!names->scan_more(parts_.members, rows_per_poll)) return then();
  parts_.engine.loop().after(Duration::zero(),
                             [this, names, then = std::move(then)] { search(names, then); });
}

void AgentBackend::trace_event(const TraceEventRequest& request, TraceEventDone done) {
  agent::trace_event(parts_.engine,
                     {.members = parts_.members, .own_name = parts_.config.node_name}, request,
                     std::move(done));
}

void AgentBackend::kv(const KvRequest& request, KvDone done) {
  const auto answer = parts_.member_services.map().handle(request);
  done(answer.value_or(KvResponse{}), answer ? Error() : answer.error());
}

}  // namespace starling::agent
