#include "agent/discovery/service_checks.h"

#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "agent/cluster/command_error.h"
#include "agent/events/shell.h"
#include "agent/members/service_tag.h"

namespace starling::agent {

bool CheckedState::take(bool well, const CheckSpec& check) {
  against_ = well == up_ ? 0 : against_ + 1;
  if (against_ < (up_ ? check.fall : check.rise)) return false;
  up_ = well;
  against_ = 0;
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
    // Signals are the control thread's; SIGPIPE must not end the process.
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
  std::map<std::string, Told> now;
  for (const ServiceSpec& service : services) {
    if (!service.check) continue;
    Told& told = now[service.name];
    const auto before = services_.find(service.name);
    if (before != services_.end() && before->second.service.port == service.port) {
      told = before->second;
    }
    told.service = service;
  }
  // A reload takes back only tags that are as they were configured.
  TagsRequest gone;
  for (const auto& [name, told] : services_) {
    const auto same_name = [&name](const ServiceSpec& each) { return each.name == name; };
    if (std::ranges::none_of(services, same_name)) {
      gone.delete_tags.push_back(service_key(told.service));
    }
  }
  if (!gone.delete_tags.empty()) change_tags_(gone, [](const std::string&) {});
  if (now.empty() && services_.empty()) return;
  services_ = now;
  if (!start_worker()) return log_.err("agent: no thread for checks: services stay down");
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
    for (const auto& [name, told] : now) {
      if (checked_.contains(name)) continue;
      const CheckSpec& check = *told.service.check;
      checked_[name] =
          std::unique_ptr<Checked>(new Checked{.check = check,
                                               .probe = {worker_loop_, check, environment},
                                               .state = CheckedState(told.up)});
      checked_[name]->probe.ask([this, service = name,
                                 up = told.up](const CheckProbe::Answer& first) {
        // A check that is wrong from the start never changes anything, so nothing else tells of it.
        if (!up && !first.well) {
          loop_.post([&log = log_, service, text = first.text] {
            log.told("service-check").warn("agent: Service {} is not up yet: {}", service, text);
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
  if (checked.state.take(answer.well, checked.check)) {
    loop_.post([this, here = std::weak_ptr(here_), name, round = worker_round_,
                up = checked.state.up(), text = answer.text] {
      if (here.expired() || round != round_) return;
      on_change(services_.at(name).service, up, text);
    });
  }
  const Duration pause = checked.state.doubted()
                             ? std::min(checked.check.interval, options_.doubt_interval)
                             : checked.check.interval;
  checked.timer = worker_loop_.after(pause, [this, name] { ask(name); });
}

void ServiceChecks::on_change(const ServiceSpec& service, bool up, const std::string& text) {
  log_.told("service-check")
      .info("agent: Service {} is {}: {}", service.name, up ? "up" : "down", text);
  services_.at(service.name).up = up;
  tell_soon();
}

void ServiceChecks::hear_tags(const Tags& tags) {
  bool wrong = false;
  for (auto& [name, told] : services_) {
    const auto tag = tags.find(service_key(told.service));
    if (tag == tags.end() || told.told_up != false) continue;
    const auto said = service_of(tag->first, tag->second);
    if (!said || !said->up) continue;
    told.told_up = true;
    if (told.up) continue;
    log_.told("service-check").warn("agent: Service {} stays down: its check fails", name);
    wrong = true;
  }
  if (wrong) tell();
}

void ServiceChecks::tell_soon() {
  if (timer_ != 0) return;
  const Instant due = told_ + options_.tags_interval;
  timer_ = loop_.at(std::max(due, EventLoop::now()), [this] {
    timer_ = 0;
    tell();
  });
}

void ServiceChecks::tell() {
  TagsRequest change;
  for (auto& [name, told] : services_) {
    if (told.up == told.told_up) continue;
    told.told_up = told.up;
    change.tags[service_key(told.service)] = service_value(told.service, told.up);
  }
  if (change.tags.empty()) return;  // it is as it was
  told_ = EventLoop::now();
  change_tags_(change, [this, here = std::weak_ptr(here_), change](const std::string& error) {
    if (error.empty() || here.expired()) return;
    log_.refused("service-tags").err("agent: others do not learn of services: {}", error);
    if (is_broadcast_timeout(error)) return;
    for (auto& [name, told] : services_) {
      if (change.tags.contains(service_key(told.service))) told.told_up.reset();
    }
    tell_soon();
  });
}

}  // namespace starling::agent
