#include "agent/event_router.h"

#include <sys/prctl.h>
#include <unistd.h>

#include <fmt/ranges.h>
#include <algorithm>

#include <fmt/format.h>

#include "node/member/base/go_text.h"
#include "node/member/log/trace_log.h"
#include "wire/base/number.h"
#include "wire/tags.h"

namespace starling::agent {
namespace {

// The queue of events that await a delayed handler holds this many, or members_max if that is
// larger.
constexpr std::size_t delayed_capacity_min = 65'536;
// Per second, this many user events get their own log line and metric update.
constexpr unsigned single_user_events_max = 50;
constexpr std::size_t reused_payload_bytes_max = 2U << 20;

// Formats an event as in Serf's log.
std::string event_text(const HandlerEvent& event) {
  switch (event.kind) {
    case HandlerEvent::Kind::user:
      return "user-event: " + event.name;
    case HandlerEvent::Kind::query:
      return "query: " + event.name;
    case HandlerEvent::Kind::gap:
      return event.position ? "gap in topic: " + event.position->topic : "gap";
    case HandlerEvent::Kind::incident:
    case HandlerEvent::Kind::tentative:
    case HandlerEvent::Kind::voided:
      return std::string(event.kind_text()) + " event: " + event.name;
    case HandlerEvent::Kind::member:
    case HandlerEvent::Kind::progress:
      break;
  }
  return std::string(event.kind_text());
}

// Returns true if orphaned processes are reparented to this process, as for PID 1 of a container.
bool gets_orphans() {
  int subreaper = 0;
  return getpid() == 1 || (prctl(PR_GET_CHILD_SUBREAPER, &subreaper) == 0 && subreaper != 0);
}

// Returns the value of the `detect` tag if it cannot be parsed, otherwise an empty string.
std::string invalid_detect_tag(Bytes meta) {
  std::string value;
  for_each_tag(meta, [&](const Tag& tag) {
    if (tag.key == detect_tag && tag.value != "off" && !detect_time_from(tag.value)) {
      value = tag.value;
    }
  });
  return value;
}

// Lists the running scripts as ID:COMMAND, with the command in base64, and then the ids of those
// that earlier crashes have interrupted. The limits keep it within a line of the snapshot.
constexpr const char* running_handler_key = "running:";
constexpr std::size_t recorded_scripts_max = 16, recorded_command_bytes_max = 128;

node::Cursors ordered_cursors(const node::Snapshot* snapshot) {
  node::Cursors cursors = snapshot != nullptr ? snapshot->recovered().cursors : node::Cursors();
  std::erase_if(cursors, [](const auto& cursor) { return cursor.first.contains(':'); });
  return cursors;
}

}  // namespace

std::vector<EventScript> scripts_of(const std::vector<std::string>& handlers) {
  std::vector<EventScript> scripts;
  for (const std::string& handler : handlers) {
    for (EventScript& script : parse_event_script(handler).value_or(std::vector<EventScript>{})) {
      scripts.push_back(std::move(script));
    }
  }
  return scripts;
}

EventRouter::EventRouter(Parts parts)
    : parts_(std::move(parts)),
      detect_others_(detect_time_from(parts_.config.detect_others).value_or(DetectTime())),
      handlers_(parts_.loop, parts_.backlogs, handler_options()),
      ordered_handlers_({.loop = parts_.loop,
                         .log = parts_.log,
                         .ordering = parts_.member_services.ordering(),
                         .runner = handlers_,
                         .store =
                             [this](const std::string& key, const std::string& cursor) {
                               if (node::Snapshot* const snapshot = parts_.node.snapshot())
                                 snapshot->set_cursor(key, cursor);
                             }},
                        ordered_cursors(parts_.node.snapshot())),
      delayed_(
          parts_.loop,
          {.still_applies = [this](MemberEventKind change,
                                   std::string_view name) { return still_applies(change, name); },
           .on_due =
               [this](const HandlerEvent& event) {
                 parts_.log.routine("delayed-handlers")
                     .info("agent: Running delayed handlers: delay={} event={}",
                           format_duration(event.delay), event_text(event));
                 handlers_.submit(event);
               }},
          std::max(delayed_capacity_min, static_cast<std::size_t>(parts_.config.members_max))),
      pipeline_(
          parts_.loop,
          [this](const HandlerEvent& event, bool coalesce) { publish(event, coalesce); },
          EventPipeline::Limits{}),
      user_metrics_(parts_.loop, single_user_events_max,
                    std::bind_front(&EventRouter::count_user_events, this)),
      user_lines_(parts_.loop, single_user_events_max,
                  [this](std::string_view, std::uint64_t count) {
                    parts_.log.info("agent: Received further user events: count={}", count);
                  }) {
  set_handlers(parts_.config.event_handlers);
  incidents_ = parts_.node.incident_list.changes.add([this](const incidents::Incident& incident) {
    handlers_.submit({.kind = HandlerEvent::Kind::incident,
                      .name = incident.kind,
                      .payload = incidents::json_of(incident),
                      .subject = incident.subject,
                      .ended = incident.ended_us != 0});
  });
  if (parts_.node.checkpoints() != nullptr) start_checkpoints();
}

void EventRouter::start_checkpoints() {
  using enum node::Checkpoints::Stage;
  node::Checkpoints& checkpoints = *parts_.node.checkpoints();
  checkpoints.watch(ordered_consumers, {[this] { return ordered_handlers_.progress(); }});
  member_checkpoint_.emplace(checkpoints, *parts_.node.snapshot());
  checkpoints.watch(coalescing, {[this] { return pipeline_.progress(); },
                                 std::bind_front(&EventRouter::save_members, this)});
  checkpoints.watch(consumers, {[this] { return handlers_.progress(); }});
  const node::Cursors& earlier = parts_.node.snapshot()->recovered().cursors;
  if (const auto line = earlier.find(running_handler_key); line != earlier.end()) {
    for (const std::string& script : split(line->second, ' ')) {
      const std::vector<std::string> parts = split(script, ':');
      const auto id = parts.empty() ? std::nullopt : number_from<std::uint64_t>(parts.front());
      if (id && *id != 0) interrupted_.push_back(*id);
      if (parts.size() != 2 || parts.back().empty()) continue;
      parts_.log.warn(
          "agent: A handler was running when the agent ended, and does not run again: command={}; "
          "check that it has completed",
          go_quote(member::base64_decode(parts.back()).value_or("")));
    }
  }
  handlers_.skip_interrupted({interrupted_.begin(), interrupted_.end()});
  record_running(true);
}

void EventRouter::note_liveness(const events::Member& event, MemberStatus before) {
  const bool live = is_live_status(event.status);
  // Hosted members leave with the agent, and return with it.
  if (!live && parts_.node.is_leaving()) return;
  if (member_checkpoint_ && live != is_live_status(before) && event.name != parts_.config.node_name)
    member_checkpoint_->on_member(event.name, live);
}

void EventRouter::save_members(node::Cursors& changes) {
  const std::uint64_t missed =
      parts_.node.status().not_ready.empty() ? member_checkpoint_->take_gap() : 0;
  if (missed > 0 && has_member_handlers_) {
    parts_.log.info("agent: Member events were missed at the restart; running the gap handlers");
    handlers_.submit({.kind = HandlerEvent::Kind::gap,
                      .missed = missed,
                      .missed_kind = HandlerEvent::Kind::member});
  }
  if (!pipeline_.holds_members()) member_checkpoint_->save(changes, delayed_.unrepeated_waits());
}

// After a graceful exit only sequenced events are repeated, so the other ids are needed only after
// a crash.
void EventRouter::record_running(bool with_ids) {
  std::vector<std::string> scripts;
  for (const auto& [id, command, sequenced] : handlers_.running()) {
    scripts.push_back(
        fmt::format("{}:{}", with_ids || sequenced ? id : 0,
                    member::base64_encode(command.substr(0, recorded_command_bytes_max))));
  }
  if (with_ids) {
    for (const std::uint64_t id : interrupted_) scripts.push_back(std::to_string(id));
  }
  scripts.resize(std::min(scripts.size(), recorded_scripts_max));
  parts_.node.snapshot()->set_cursors(
      {{running_handler_key, fmt::format("{}", fmt::join(scripts, " "))}});
}

void EventRouter::on_handler_progress() {
  if (restored_runs_ > 0 && handlers_.progress().passed >= restored_runs_) {
    restored_runs_ = 0;
    parts_.node.handlers_file.save("");
  }
  if (parts_.node.checkpoints() == nullptr) return;
  record_running(true);
  parts_.node.checkpoints()->advance_soon();
}

void EventRouter::restore_handlers(std::string_view content) {
  if (content.empty()) return;
  if (const std::size_t unknown = handlers_.restore(*read_message<SavedRuns>(as_bytes(content)))) {
    parts_.log.warn("agent: Skipping saved events of handlers that were removed: count={}",
                    unknown);
  }
  restored_runs_ = handlers_.progress().accepted;
  if (restored_runs_ == 0) parts_.node.handlers_file.save("");
}

void EventRouter::save_handlers(Duration limit) {
  handlers_.suspend();
  const Instant until = EventLoop::now() + limit;
  while (handlers_.is_starting() && EventLoop::now() < until)
    parts_.loop.run_once(std::chrono::milliseconds(10));
  parts_.node.end_delivery();
  ordered_handlers_.hand_over();
  flush();
  delayed_.suspend();
  if (const std::size_t canceled = delayed_.unrepeated_waits(); canceled > 0)
    parts_.log.warn("agent: Shutting down: canceling delayed handlers: count={}", canceled);
  node::SavedFile& file = parts_.node.handlers_file;
  if (!file.enabled()) {
    if (const std::size_t left = handlers_.unstarted(); left > 0)
      parts_.log.warn("agent: Shutting down: skipping handlers for {} queued events", left);
    return;
  }
  const auto saved = [this](const Error& error) {
    if (!error.empty()) return;
    handlers_.on_saved();
    if (parts_.node.checkpoints() != nullptr) record_running(false);
  };
  std::string content = handlers_.save();
  if (content.empty() && restored_runs_ == 0) return saved({});
  file.save(std::move(content), saved);
  file.flush();
}

void EventRouter::set_handlers(const std::vector<std::string>& handlers) {
  std::vector<EventScript> scripts = scripts_of(handlers);
  has_user_handlers_ =
      std::ranges::any_of(scripts, &EventFilter::selects_user_events, &EventScript::filter);
  has_member_handlers_ =
      std::ranges::any_of(scripts, &EventFilter::selects_member_events, &EventScript::filter);
  delayed_.set_scripts(scripts);
  ordered_handlers_.set_scripts(scripts);
  handlers_.set_scripts(std::move(scripts));
}

EventHandlers::Options EventRouter::handler_options() {
  EventHandlers::Options options;
  options.limits.time_limit = parts_.config.event_handler_timeout;
  options.adopt_orphans = gets_orphans();
  options.self = [this] { return HandlerSelf{parts_.config.node_name, parts_.tags()}; };
  options.on_report = std::bind_front(&EventRouter::on_report, this);
  options.on_progress = [this] { on_handler_progress(); };
  options.on_slow = [this](const std::string& command) {
    parts_.log.refused("script-slow")
        .warn("agent: Script '{}' slow, execution exceeding 1s", command);
  };
  return options;
}

void EventRouter::on_event(const Event& event, MemberStatus before, std::string_view signer) {
  if (const auto* user = event.as<events::User>()) {
    return user->benchmark ? parts_.bench_tally.take(event.at, *user) : on_user(*user, signer);
  }
  parts_.history.apply(event);
  if (const auto* row = event.as<events::Member>()) {
    note_liveness(*row, before);
    return on_member(*row, before == MemberStatus::failed);
  }
  std::visit([this, &event](const auto& kind) { take(event.at, kind); }, event.what);
}

void EventRouter::flush() {
  pipeline_.flush();
  for (BurstCounter* sums : {&user_metrics_, &user_lines_}) sums->flush();
}

void EventRouter::start_queued_handlers(Duration limit) {
  const Instant until = EventLoop::now() + limit;
  while (handlers_.unstarted() > 0 && EventLoop::now() < until) {
    parts_.loop.run_once(std::chrono::milliseconds(10));
  }
}

const HandlerEvent& EventRouter::copy_of(const events::User& event, std::string_view signer) {
  user_event_.kind = HandlerEvent::Kind::user;
  user_event_.name = event.name;
  user_event_.signer = signer;
  user_event_.time = event.time;
  user_event_.past = event.past;
  user_event_.place = event.place;
  user_event_.payload = as_text(event.payload);
  return user_event_;
}

void EventRouter::on_user(const events::User& event, std::string_view signer) {
  record_user_event(event.name);
  if (event.coalesce) {
    pipeline_.user(copy_of(event, signer), event.sender, event.fleet);
  } else {
    if (user_lines_.add())
      log_received({.kind = HandlerEvent::Kind::user, .name = std::string(event.name)});
    const UserEventView view{to_number(event.time), event.name, as_text(event.payload)};
    for (const auto& [listener, takes_view] : listeners_) {
      if (!takes_view || !takes_view(view)) listener(copy_of(event, signer), false);
    }
    if (has_user_handlers_) handlers_.submit(copy_of(event, signer));
  }
  if (event.payload.size() > reused_payload_bytes_max) std::string().swap(user_event_.payload);
}

void EventRouter::on_ordered(const HandlerEvent& event) {
  if (event.kind == HandlerEvent::Kind::gap) return publish_gap(event);
  record_user_event(event.name);
  publish(event, false);
}

void EventRouter::record_user_event(std::string_view name) {
  if (user_metrics_.add(name)) count_user_events(name, 1);
}

void EventRouter::count_user_events(std::string_view name, std::uint64_t count) {
  const Metrics::Sum sum{.sum = static_cast<double>(count), .times = count};
  parts_.metrics.count("serf.events", sum);
  parts_.metrics.count("serf.events." + std::string(name), sum);
}

void EventRouter::take(Instant, const events::Gap& gap) {
  parts_.bench_tally.take(gap);
  if (gap.sender == events::Gap::any_sender) {
    parts_.log.refused("any-sender-gap")
        .warn(
            "agent: User events of any sender may be missing; unless this member has just moved to "
            "another cell, raise sender_logs_max on the members that count logs_evicted");
  } else {
    parts_.log.refused("event-gap")
        .warn("agent: Missed user events: sender={} count={}",
              gap.name.empty() ? "unknown" : gap.name, gap.count);
  }
  HandlerEvent event;
  event.kind = HandlerEvent::Kind::gap;
  event.name = gap.name;
  event.missed = gap.count;
  publish_gap(event);
}

void EventRouter::publish_gap(const HandlerEvent& event) {
  for (const auto& [listener, takes_view] : listeners_) listener(event, false);
  handlers_.submit(event);
}

void EventRouter::take(Instant, const events::Query& event) {
  count_query(event.name);
}

void EventRouter::on_member(const events::Member& event, bool was_failed) {
  if (!event.change) return;
  if (const Log::Limited log = parts_.log.routine("member-event"); log.admitted()) {
    if (const auto line = member_line(event, was_failed)) log.write(line->level, line->text);
  }
  if (event.change == MemberEventKind::join || event.change == MemberEventKind::update) {
    if (const std::string value = invalid_detect_tag(event.meta); !value.empty()) {
      parts_.log.refused("detect-tag")
          .warn("agent: Ignoring tag detect={} of {}: expected a duration such as 500ms", value,
                event.name);
    }
  }
  switch (*event.change) {
    case MemberEventKind::join:
      parts_.metrics.count("serf.member.join");
      break;
    case MemberEventKind::leave:
      parts_.metrics.count("serf.member.left");
      break;
    case MemberEventKind::failed:
      parts_.metrics.count("serf.member.failed");
      break;
    case MemberEventKind::update:
      parts_.metrics.count("serf.member.update");
      break;
    case MemberEventKind::reap:
      if (parts_.is_former_peer(event))
        return;  // coalescing would drop the departure just before it
      break;
  }
  if (event.change != MemberEventKind::update && parts_.has_moved && parts_.has_moved(event.name))
    return;
  pipeline_.member(*event.change, member_of(event), coalesce_delay(event, was_failed));
}

void EventRouter::on_remote_member(const events::Member& event, MemberStatus before) {
  if (!event.change) return;
  if (member_checkpoint_) {
    member_checkpoint_->on_remote_member(
        event.name, is_live_status(event.status) && event.change != MemberEventKind::reap);
  }
  pipeline_.member(*event.change, member_of(event),
                   coalesce_delay(event, before == MemberStatus::failed));
}

// If a member has a detection time, its failure and recovery are coalesced for at most a tenth of
// that time, instead of Serf's 1 to 3 s.
Duration EventRouter::coalesce_delay(const events::Member& event, bool was_failed) const {
  const bool back = event.change == MemberEventKind::join && was_failed;
  if (event.change != MemberEventKind::failed && !back) return {};
  if (is_detect_exempt(event.meta, parts_.config.detect_exempt)) return {};
  DetectTime time = detect_time_of(event.meta);
  if (!time) time = detect_others_;
  if (time.dry_run) return {};
  return std::min(time.within / 10, CoalescePeriods().quiescent);
}

void EventRouter::take(Instant, const events::Trace& event) {
  if (event.kind == TraceKind::query_for_others) return count_query(event.name);
  const Log::Limited log = parts_.log.limited(to_text(event.kind), lines_per_second(event.kind));
  if (!log.admitted()) return;
  TraceLine line = trace_line(event, parts_.config.node_name);
  if (event.kind == TraceKind::conflict && event.name == parts_.config.node_name) {
    line.text += fmt::format(" (Resolution enabled: {})", !parts_.config.disable_name_resolution);
  }
  log.write(line.level, line.text);
}

// Counts queries by name. The engine counts only the total.
void EventRouter::count_query(std::string_view name) {
  parts_.metrics.count("serf.queries." + std::string(name));
}

void EventRouter::on_query(SeenQuery query) {
  HandlerEvent event;
  event.kind = HandlerEvent::Kind::query;
  event.name = std::move(query.name);
  event.time = query.time;
  event.payload = std::move(query.payload);
  event.query = query.number;
  event.signer = std::move(query.signer);
  event.deadline = query.deadline;
  publish(event, false);  // queries are not coalesced
}

void EventRouter::log_received(const HandlerEvent& event) {
  parts_.log.routine("event-received").info("agent: Received event: {}", event_text(event));
}

void EventRouter::publish(const HandlerEvent& event, bool coalesce) {
  const bool is_user = event.kind == HandlerEvent::Kind::user;
  if (!is_user || user_lines_.add()) log_received(event);
  for (const auto& [listener, takes_view] : listeners_) listener(event, coalesce);
  if (is_user) return handlers_.submit(event);
  // The agent's own leave begins no wait, or each restart would report a gap.
  std::optional<HandlerEvent> of_peers;
  if (parts_.node.is_leaving()) {
    std::erase_if(of_peers.emplace(event).members, [this](const MemberInfo& member) {
      return member.name == parts_.config.node_name ||
             parts_.node.member().context().host.hosts(member.name);
    });
  }
  const std::size_t overflow = delayed_.on_delivered(of_peers ? *of_peers : event);
  if (overflow > 0) parts_.log.count_limit("delayed_handlers", {}, overflow);
  handlers_.submit(event);
}

bool EventRouter::still_applies(MemberEventKind change, std::string_view name) const {
  const std::optional<MemberView> member = parts_.members.find(name);
  switch (change) {
    case MemberEventKind::join:
    case MemberEventKind::update:
      return member && is_live_status(member->status);
    case MemberEventKind::leave:
      return member && member->status == MemberStatus::left;
    case MemberEventKind::failed:
      return member && member->status == MemberStatus::failed;
    case MemberEventKind::reap:
      return !member;
  }
  std::unreachable();
}

void EventRouter::on_report(const HandlerReport& report) {
  parts_.metrics.sample("agent.invoke." + report.command,
                        std::chrono::duration<double, std::milli>(report.result.elapsed).count());
  if (report.responds) {
    parts_.query_manager.respond(report.event->query, report.result.output,
                                 [this, event = report.event](const std::string& error) {
                                   if (error.empty()) return;
                                   parts_.log.refused("respond-failed")
                                       .warn("agent: Failed to respond to query '{}': {}",
                                             event_text(*event), error);
                                 });
  }
  if (report.result.output_bytes > report.result.output.size()) {
    parts_.log.refused("script-output")
        .warn("agent: Script '{}' generated {} bytes of output, truncated to {}", report.command,
              report.result.output_bytes, report.result.output.size());
  }
  parts_.log.routine("script-ran")
      .debug("agent: Event '{}' script output: {}", report.event->kind_text(),
             report.result.output);
  if (!report.result.succeeded()) {
    parts_.log.refused("script-failed")
        .err("agent: Error invoking script '{}': {}", report.command, to_text(report.result));
  }
}

}  // namespace starling::agent
