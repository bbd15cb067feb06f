#include "agent/discovery/service_checks.h"

#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "agent/base/shell.h"
#include "agent/config/service_tag.h"
#include "node/member/base/go_text.h"

namespace starling::agent {
namespace {

constexpr std::size_t logged_output_bytes_max = 256;

bool has_ttl_check(const ServiceSpec& service) {
  return service.check->kind == CheckSpec::Kind::ttl;
}

bool is_same_instance(const ServiceSpec& one, const ServiceSpec& other) {
  return service_key(one) == service_key(other) && one.port == other.port &&
         one.address == other.address;
}

// Returns the service's tag value, or an empty string.
std::string_view value_in(const Tags& tags, const ServiceSpec& service) {
  const auto tag = tags.find(service_key(service));
  return tag == tags.end() ? std::string_view() : tag->second;
}

bool is_up_in(const Tags& tags, const ServiceSpec& service) {
  const auto parsed = service_of(service_key(service), value_in(tags, service));
  return parsed && parsed->up;
}

}  // namespace

bool CheckedState::take(bool healthy, const CheckSpec& check) {
  contradictions_ = healthy == up_ ? 0 : contradictions_ + 1;
  if (contradictions_ < (up_ ? check.fall : check.rise)) return false;
  up_ = healthy;
  contradictions_ = 0;
  return true;
}

ServiceChecks::ServiceChecks(EventLoop& loop, Log& log, ChangeTags change_tags,
                             const Options& options)
    : loop_(loop), log_(log), change_tags_(std::move(change_tags)), options_(options) {}

ServiceChecks::~ServiceChecks() {
  loop_.cancel(timer_);
  loop_.cancel(reasons_timer_);
  for (const auto& [name, verdict] : services_) loop_.cancel(verdict.ttl_timer);
  if (!worker_.running()) return;
  worker_loop_.post([this] { worker_loop_.stop(); });
  worker_.join();
}

bool ServiceChecks::start_worker() {
  if (worker_.running()) return true;
  if (!worker_loop_.open()) return false;
  auto started = io::Thread::start([this] {
    // The control thread handles signals, and SIGPIPE must not kill the process.
    sigset_t all;
    ::sigfillset(&all);
    ::pthread_sigmask(SIG_BLOCK, &all, nullptr);
    worker_loop_.run();
    checked_.clear();
  });
  if (!started) return false;
  worker_ = std::move(*started);
  return true;
}

void ServiceChecks::set(const std::vector<ServiceSpec>& services) {
  std::map<std::string, Verdict> now;
  std::vector<std::string> unproven;
  for (const ServiceSpec& service : services) {
    if (!service.check) continue;
    Verdict& verdict = now[service.instance_id()];
    const auto before = services_.find(service.instance_id());
    if (before != services_.end() && is_same_instance(before->second.service, service)) {
      verdict = before->second;
    } else if (is_up_in(tags_, service)) {
      unproven.push_back(service.instance_id());
    }
    if (!verdict.service.check || !has_ttl_check(verdict.service))
      verdict.reported_at = EventLoop::now();
    verdict.service = service;
  }
  // Delete the tags of removed services.
  TagsRequest gone;
  for (const auto& [name, verdict] : services_) {
    loop_.cancel(verdict.ttl_timer);
    const std::string key = service_key(verdict.service);
    if (std::ranges::find(services, key, service_key) == services.end())
      gone.delete_tags.push_back(key);
  }
  if (!gone.delete_tags.empty()) change_tags_(gone, [](const std::string&) {});
  if (now.empty() && services_.empty()) return;
  services_ = now;
  publish(unproven);
  for (auto& [name, verdict] : services_) {
    if (!has_ttl_check(verdict.service)) continue;
    arm_ttl(verdict);
    now.erase(name);
  }
  if (!start_worker())
    return log_.err("agent: Failed to start health check thread; services stay down");
  worker_loop_.post([this, now = std::move(now), round = ++round_] { replace_probes(now, round); });
}

void ServiceChecks::replace_probes(const std::map<std::string, Verdict>& services,
                                   std::uint64_t round) {
  worker_round_ = round;
  const std::vector<std::string> environment = own_environment();
  std::erase_if(checked_, [&](const auto& entry) {
    const auto kept = services.find(entry.first);
    const bool same = kept != services.end() &&
                      *kept->second.service.check == entry.second->check &&
                      kept->second.up == entry.second->state.up();
    if (!same) worker_loop_.cancel(entry.second->timer);
    return !same;
  });
  for (const auto& [name, verdict] : services) {
    if (checked_.contains(name)) continue;
    const CheckSpec& check = *verdict.service.check;
    checked_[name] =
        std::unique_ptr<Checked>(new Checked{.check = check,
                                             .probe = {worker_loop_, check, environment},
                                             .state = CheckedState(verdict.up)});
    ask(name);
  }
}

void ServiceChecks::ask(const std::string& name) {
  checked_.at(name)->probe.ask(
      [this, name](const CheckProbe::Answer& answer) { on_answer(name, answer); });
}

void ServiceChecks::on_answer(const std::string& name, const CheckProbe::Answer& answer) {
  Checked& checked = *checked_.at(name);
  const bool changed = checked.state.take(answer.healthy, checked.check);
  // While the service is down, each failure may have a new reason.
  if (changed || (!checked.state.up() && !answer.healthy)) {
    loop_.post([this, here = std::weak_ptr(lifetime_), name, round = worker_round_, answer] {
      if (!here.expired() && round == round_) on_result(name, answer);
    });
  }
  const Duration pause = checked.state.is_contradicted()
                             ? std::min(checked.check.interval, options_.recheck_interval)
                             : checked.check.interval;
  checked.timer = worker_loop_.after(pause, [this, name] { ask(name); });
}

Error ServiceChecks::update(const CheckUpdateRequest& request) {
  const bool passing = request.status == "passing";
  if (!passing && request.status != "critical")
    return {ErrorCode::invalid, "status must be passing or critical"};
  const auto found = services_.find(to_lower(request.id));
  if (found == services_.end() || !has_ttl_check(found->second.service)) {
    return {ErrorCode::not_found,
            fmt::format("no TTL check for service id {}; use the agent that defines the service",
                        go_quote(request.id.substr(0, logged_output_bytes_max)))};
  }
  found->second.reported_at = EventLoop::now();
  arm_ttl(found->second);
  const std::string output = go_quote(request.output.substr(0, logged_output_bytes_max));
  on_result(
      found->first,
      {.healthy = passing, .text = "reported by a client: output=" + output, .reason = "reported"});
  return "";
}

void ServiceChecks::arm_ttl(Verdict& verdict) {
  loop_.cancel(verdict.ttl_timer);
  const Duration ttl = std::min(verdict.service.check->ttl, Instant::max() - verdict.reported_at);
  verdict.ttl_timer =
      loop_.at(verdict.reported_at + ttl, [this, name = verdict.service.instance_id()] {
        on_result(name, {.text = "TTL expired", .reason = "ttl"});
      });
}

void ServiceChecks::on_result(const std::string& name, const CheckProbe::Answer& result) {
  Verdict& verdict = services_.at(name);
  const std::string before = std::exchange(verdict.reason, result.healthy ? "" : result.reason);
  if (std::exchange(verdict.up, result.healthy) != result.healthy) {
    log_.routine("service-check")
        .info("agent: Service {} is {}: {}", name, verdict.up ? "up" : "down", result.text);
    verdict.pending = true;
    schedule_publish();
  } else if (verdict.reason != before) {
    log_.routine("service-check")
        .warn("agent: Service {} is {}: {}", name, before.empty() ? "not up yet" : "still down",
              result.text);
    schedule_reasons();
  }
}

void ServiceChecks::schedule_reasons() {
  if (reasons_timer_ != 0) return;
  // The short delay collects the first results of all checks into one broadcast.
  const Instant due = std::max(reasons_published_ + options_.tags_interval,
                               EventLoop::now() + options_.recheck_interval);
  reasons_timer_ = loop_.at(due, [this] {
    reasons_timer_ = 0;
    publish_reasons();
  });
}

void ServiceChecks::publish_reasons() {
  if (changes_in_flight_ > 0) return schedule_reasons();
  std::vector<std::string> names;
  for (const auto& [name, verdict] : services_) {
    const std::string_view value = value_in(tags_, verdict.service);
    if (verdict.up || !is_marked_down(service_key(verdict.service), value)) continue;
    if (value != verdict.tag_value()) names.push_back(name);
  }
  if (!names.empty()) reasons_published_ = EventLoop::now();
  publish(names);
}

void ServiceChecks::on_tags_changed(const Tags& tags) {
  const Tags before = std::exchange(tags_, tags);
  std::vector<std::string> put_back;
  for (auto& [name, verdict] : services_) {
    const std::string_view value = value_in(tags_, verdict.service);
    if (value == value_in(before, verdict.service)) continue;
    if (!is_up_in(tags_, verdict.service)) {
      // If an operator drains the service while its change to up is still unpublished, keep the
      // drain.
      const bool drained = !value.empty() && !is_marked_down(service_key(verdict.service), value);
      if (drained && verdict.up) verdict.pending = false;
    } else if (!verdict.up) {
      log_.routine("service-check")
          .warn("agent: Service {} stays down: health check is failing", name);
      put_back.push_back(name);
    }
  }
  publish(put_back);
}

void ServiceChecks::schedule_publish() {
  if (timer_ != 0) return;
  const Instant due = last_published_ + options_.tags_interval;
  timer_ = loop_.at(std::max(due, EventLoop::now()), [this] {
    timer_ = 0;
    publish_pending();
  });
}

void ServiceChecks::publish_pending() {
  std::vector<std::string> names;
  for (auto& [name, verdict] : services_) {
    if (!std::exchange(verdict.pending, false)) continue;
    const bool shown =
        changes_in_flight_ == 0 && value_in(tags_, verdict.service) == verdict.tag_value();
    if (!shown) names.push_back(name);
  }
  if (!names.empty()) last_published_ = EventLoop::now();
  publish(names);
}

void ServiceChecks::publish(const std::vector<std::string>& names) {
  TagsRequest change;
  for (const auto& [name, verdict] : services_) {
    if (std::ranges::find(names, name) == names.end()) continue;
    change.tags[service_key(verdict.service)] = verdict.tag_value();
  }
  if (change.tags.empty()) return;
  ++changes_in_flight_;
  change_tags_(change, [this, here = std::weak_ptr(lifetime_), names](const Error& error) {
    if (here.expired()) return;
    --changes_in_flight_;
    if (error.empty() || error.code == ErrorCode::stopped) return;
    const bool refused = error.code != ErrorCode::timeout && error.code != ErrorCode::not_saved;
    if (refused && names.size() > 1) {
      // A change is rejected as a whole. Retry singly, so that one oversized tag blocks no other.
      for (const std::string& name : names) publish({name});
      return;
    }
    log_.refused("service-tags").err("agent: Failed to update service tags: {}", error.text);
    if (!refused || !services_.contains(names.front())) return;
    services_.at(names.front()).pending = true;
    schedule_publish();
  });
}

}  // namespace starling::agent
