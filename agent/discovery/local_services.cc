#include "agent/discovery/local_services.h"

#include <algorithm>

#include "agent/discovery/report_file.h"
#include "io/environment.h"
#include "node/member/base/go_text.h"

namespace starling::agent {
namespace {

constexpr std::size_t logged_output_bytes_max = 256;
constexpr Duration publish_retry_interval = std::chrono::seconds(1);

// Returns the instance's pid file, or "". Its check is the first.
std::string pid_file_of(const ServiceSpec& service) {
  const bool tied = !service.checks.empty() && service.checks[0].kind == CheckSpec::Kind::process;
  return tied ? service.checks[0].what : "";
}

}  // namespace

LocalServices::LocalServices(EventLoop& loop, Log& log, Publish publish, Save save)
    : loop_(loop),
      log_(log),
      publish_(std::move(publish)),
      save_(std::move(save)),
      processes_(loop, {.on_start = std::bind_front(&LocalServices::on_process, this, true),
                        .on_end = std::bind_front(&LocalServices::on_process, this, false),
                        .log = &log}) {}

LocalServices::~LocalServices() {
  loop_.cancel(timer_);
}

void LocalServices::set(const std::vector<ServiceSpec>& services) {
  for (auto at = instances_.begin(); at != instances_.end();) {
    const ServiceSpec& old = at->second.health.service();
    const auto next = std::ranges::find(services, at->first, &ServiceSpec::instance_id);
    if (next != services.end() && next->port == old.port && next->address == old.address &&
        pid_file_of(*next) == pid_file_of(old)) {
      ++at;
      continue;
    }
    stop_probes(at->second);
    processes_.forget(at->first);
    at = instances_.erase(at);
  }
  for (const ServiceSpec& service : services) {
    const auto [at, added] =
        instances_.try_emplace(service.instance_id(), Instance{InstanceHealth(service)});
    Instance& instance = at->second;
    if (!added && instance.health.service() == service) continue;
    instance.health.redefine(service);
    for (const CheckSpec& check : service.checks) {
      if (check.kind == CheckSpec::Kind::ttl)
        instance.reported.try_emplace(check.id, EventLoop::now());
    }
    if (added && !pid_file_of(service).empty()) processes_.follow(at->first, pid_file_of(service));
    start_probes(instance);
  }
  advance_at(EventLoop::now());
}

void LocalServices::stop_probes(Instance& instance) {
  for (const CheckRunner::Id id : std::exchange(instance.probes, {})) runner_.stop(id);
}

void LocalServices::start_probes(Instance& instance) {
  stop_probes(instance);
  const std::vector<CheckSpec>& checks = instance.health.service().checks;
  for (std::size_t i = 0; i < checks.size(); ++i) {
    if (checks[i].kind == CheckSpec::Kind::ttl || checks[i].kind == CheckSpec::Kind::process)
      continue;
    const auto on_answer = std::bind_front(&LocalServices::record, this, std::ref(instance), i);
    if (instance.probes.emplace_back(runner_.start(checks[i], on_answer)) == 0)
      on_answer(CheckProbe::Answer{.text = "cannot start a thread; restart the agent",
                                   .reason = "error"});
  }
}

void LocalServices::on_process(bool running, const std::string& id) {
  Instance& instance = instances_.at(id);
  if (running) {
    record(instance, 0, {.status = CheckStatus::passing, .text = "the process runs"});
    return start_probes(instance);
  }
  record(instance, 0, {.text = "the process has exited", .reason = "process"});
  instance.health.fail_all("process");
  stop_probes(instance);
}

Error LocalServices::update(const CheckUpdateRequest& request) {
  const auto status = check_status_from(request.status);
  if (!status) return {ErrorCode::invalid, "status must be passing, warning or critical"};
  const CheckProbe::Answer answer{
      .status = *status,
      .text = "reported by a client: output=" +
              go_quote(request.output.substr(0, logged_output_bytes_max)),
      .reason = "reported"};
  const std::string id = to_lower(request.id);
  bool found = false;
  for (auto& [instance_id, instance] : instances_) {
    const std::vector<CheckSpec>& checks = instance.health.service().checks;
    const bool by_instance = instance_id == id && std::ranges::count(checks, CheckSpec::Kind::ttl,
                                                                     &CheckSpec::kind) == 1;
    for (std::size_t i = 0; i < checks.size(); ++i) {
      if (checks[i].kind != CheckSpec::Kind::ttl || (checks[i].id != id && !by_instance)) continue;
      instance.reported[checks[i].id] = EventLoop::now();
      record(instance, i, answer);
      found = true;
    }
  }
  if (found) {
    save_reports();
    return {};
  }
  return {ErrorCode::not_found,
          fmt::format("no TTL check has the id {}; use the agent that defines it, and the check's "
                      "own id if its instance has several",
                      go_quote(id.substr(0, logged_output_bytes_max)))};
}

std::string LocalServices::target_of(const ServiceSpec& service) {
  return fmt::format("{} {} {}", as_text(service.address.bytes()), service.port,
                     processes_.identity(service.instance_id()));
}

void LocalServices::save_reports() {
  const std::uint64_t now_us = io::system_environment().wall_us(nullptr, {});
  std::string content;
  for (const auto& [id, instance] : instances_) {
    const ServiceSpec& service = instance.health.service();
    for (std::size_t i = 0; i < service.checks.size(); ++i) {
      const auto report = instance.reported.find(service.checks[i].id);
      if (report == instance.reported.end()) continue;
      const auto age_us = (EventLoop::now() - report->second) / std::chrono::microseconds(1);
      content += encode_fields(SavedReport{id, report->first, target_of(service),
                                           instance.health.status(i),
                                           now_us - static_cast<std::uint64_t>(age_us)});
    }
  }
  save_(std::move(content));
}

void LocalServices::restore(std::string_view saved) {
  const auto file = read_message<SavedReports>(as_bytes(saved));
  if (!file) return log_.warn("agent: The checks file is damaged; TTL checks wait for new reports");
  const std::uint64_t now_us = io::system_environment().wall_us(nullptr, {});
  for (const SavedReport& report : file->reports.to_vector()) {
    const auto at = instances_.find(std::string(report.instance));
    if (at == instances_.end() || report.at_us > now_us) continue;
    const ServiceSpec& service = at->second.health.service();
    const auto check = std::ranges::find(service.checks, report.check, &CheckSpec::id);
    const Duration age = std::chrono::microseconds(now_us - report.at_us);
    if (check == service.checks.end() || target_of(service) != report.target || age >= check->ttl)
      continue;
    at->second.reported[check->id] = EventLoop::now() - age;
    if (report.status == check->initial) continue;
    record(at->second, static_cast<std::size_t>(check - service.checks.begin()),
           {.status = report.status, .text = "reported before the restart", .reason = "reported"});
  }
}

void LocalServices::record(Instance& instance, std::size_t check,
                           const CheckProbe::Answer& answer) {
  if (instance.health.record(check, answer.status, answer.reason)) {
    const ServiceSpec& service = instance.health.service();
    log_.routine("service-check")
        .info("agent: Service check is {}: service={} check={}: {}", to_text(answer.status),
              service.instance_id(), printable(service.checks[check].id), answer.text);
  }
  advance_at(EventLoop::now());
}

Instant LocalServices::expire_reports(Instance& instance, Instant now) {
  Instant next = Instant::max();
  const std::vector<CheckSpec>& checks = instance.health.service().checks;
  for (std::size_t i = 0; i < checks.size(); ++i) {
    const auto report = instance.reported.find(checks[i].id);
    if (checks[i].kind != CheckSpec::Kind::ttl || report == instance.reported.end()) continue;
    if (const Instant expiry = report->second + checks[i].ttl; expiry > now) {
      next = std::min(next, expiry);
      continue;
    }
    instance.reported.erase(report);
    record(instance, i, {.text = "TTL expired", .reason = "ttl"});
  }
  return next;
}

void LocalServices::advance_at(Instant due) {
  loop_.cancel(timer_);
  timer_ = due == Instant::max() ? 0 : loop_.at(due, [this] { advance(); });
}

void LocalServices::advance() {
  const Instant now = EventLoop::now();
  Instant next = Instant::max();
  for (auto& [id, instance] : instances_) {
    const std::string before = instance.health.state();
    next = std::min({next, expire_reports(instance, now), instance.health.advance(now)});
    if (instance.health.state() != before) publish_at_ = now;
  }
  if (publish_at_ > now) return advance_at(std::min(next, publish_at_));
  advance_at(next);
  publish_at_ = Instant::max();
  publish_([this, alive = std::weak_ptr(lifetime_)](const Error& error) {
    if (alive.expired() || (error.code != ErrorCode::busy && error.code != ErrorCode::failed))
      return;
    log_.refused("service-tags").err("agent: Failed to update service tags: {}", error.text);
    publish_at_ = EventLoop::now() + publish_retry_interval;
    advance_at(EventLoop::now());
  });
}

std::vector<ServiceState> LocalServices::states() const {
  std::vector<ServiceState> all;
  for (const auto& [id, instance] : instances_)
    all.push_back(service_state(instance.health.service(), instance.health.state()));
  return all;
}

}  // namespace starling::agent
