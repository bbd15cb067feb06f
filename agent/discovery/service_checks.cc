#include "agent/discovery/service_checks.h"

#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "agent/events/shell.h"
#include "agent/members/service_tag.h"
#include "member/commands/command_error.h"

namespace starling::agent {
namespace {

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
    Verdict& verdict = now[service.name];
    const auto before = services_.find(service.name);
    if (before != services_.end() && before->second.service.port == service.port) {
      verdict = before->second;
    } else if (is_up_in(tags_, service)) {
      unproven.push_back(service.name);
    }
    verdict.service = service;
  }
  // Delete the tags of removed services here. A configuration reload removes only tags that still
  // have their configured value, and a check may have changed that value.
  TagsRequest gone;
  for (const auto& [name, verdict] : services_) {
    const auto same_name = [&name](const ServiceSpec& each) { return each.name == name; };
    if (std::ranges::none_of(services, same_name)) {
      gone.delete_tags.push_back(service_key(verdict.service));
    }
  }
  if (!gone.delete_tags.empty()) change_tags_(gone, [](const std::string&) {});
  if (now.empty() && services_.empty()) return;
  services_ = now;
  publish(unproven);
  if (!start_worker())
    return log_.err("agent: Failed to start health check thread; services stay down");
  worker_loop_.post([this, now = std::move(now), round = ++round_] {
    worker_round_ = round;
    const std::vector<std::string> environment = own_environment();
    std::erase_if(checked_, [&](const auto& entry) {
      const auto kept = now.find(entry.first);
      const bool same = kept != now.end() && *kept->second.service.check == entry.second->check &&
                        kept->second.up == entry.second->state.up();
      if (!same) worker_loop_.cancel(entry.second->timer);
      return !same;
    });
    for (const auto& [name, verdict] : now) {
      if (checked_.contains(name)) continue;
      const CheckSpec& check = *verdict.service.check;
      checked_[name] =
          std::unique_ptr<Checked>(new Checked{.check = check,
                                               .probe = {worker_loop_, check, environment},
                                               .state = CheckedState(verdict.up)});
      checked_[name]->probe.ask([this, service = name,
                                 up = verdict.up](const CheckProbe::Answer& first) {
        // A check that fails from the start causes no state change, so log it here.
        if (!up && !first.healthy) {
          loop_.post([&log = log_, service, text = first.text] {
            log.routine("service-check").warn("agent: Service {} is not up yet: {}", service, text);
          });
        }
        on_answer(service, first);
      });
    }
  });
}

void ServiceChecks::ask(const std::string& name) {
  checked_.at(name)->probe.ask(
      [this, name](const CheckProbe::Answer& answer) { on_answer(name, answer); });
}

void ServiceChecks::on_answer(const std::string& name, const CheckProbe::Answer& answer) {
  Checked& checked = *checked_.at(name);
  if (checked.state.take(answer.healthy, checked.check)) {
    loop_.post([this, here = std::weak_ptr(lifetime_), name, round = worker_round_,
                up = checked.state.up(), text = answer.text] {
      if (here.expired() || round != round_) return;
      on_change(services_.at(name).service, up, text);
    });
  }
  const Duration pause = checked.state.is_contradicted()
                             ? std::min(checked.check.interval, options_.recheck_interval)
                             : checked.check.interval;
  checked.timer = worker_loop_.after(pause, [this, name] { ask(name); });
}

void ServiceChecks::on_change(const ServiceSpec& service, bool up, const std::string& text) {
  log_.routine("service-check")
      .info("agent: Service {} is {}: {}", service.name, up ? "up" : "down", text);
  Verdict& verdict = services_.at(service.name);
  verdict.up = up;
  verdict.pending = true;
  schedule_publish();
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
      const bool drained = !value.empty() && value != service_value(verdict.service, false);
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
    const bool shown = changes_in_flight_ == 0 && value_in(tags_, verdict.service) ==
                                                      service_value(verdict.service, verdict.up);
    if (!shown) names.push_back(name);
  }
  if (!names.empty()) last_published_ = EventLoop::now();
  publish(names);
}

void ServiceChecks::publish(const std::vector<std::string>& names) {
  TagsRequest change;
  for (const auto& [name, verdict] : services_) {
    if (std::ranges::find(names, name) == names.end()) continue;
    change.tags[service_key(verdict.service)] = service_value(verdict.service, verdict.up);
  }
  if (change.tags.empty()) return;
  ++changes_in_flight_;
  change_tags_(change, [this, here = std::weak_ptr(lifetime_), names](const std::string& error) {
    if (here.expired()) return;
    --changes_in_flight_;
    if (error.empty()) return;
    const bool refused = !is_broadcast_timeout(error);
    if (refused && names.size() > 1) {
      // A change is rejected as a whole. Retry singly, so that one oversized tag blocks no other.
      for (const std::string& name : names) publish({name});
      return;
    }
    log_.refused("service-tags").err("agent: Failed to update service tags: {}", error);
    if (!refused || !services_.contains(names.front())) return;
    services_.at(names.front()).pending = true;
    schedule_publish();
  });
}

}  // namespace starling::agent
