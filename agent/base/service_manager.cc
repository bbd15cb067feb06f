#include "agent/base/service_manager.h"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <cstdlib>

#include <fmt/format.h>

namespace starling::agent {
namespace {

std::string_view service_variable(const char* name) {
  const char* const value = std::getenv(name);
  return value == nullptr ? std::string_view() : value;
}

std::uint64_t service_number(std::string_view text) {
  std::uint64_t value = 0;
  std::from_chars(text.data(), text.data() + text.size(), value);
  return value;
}

std::string members_text(const starling::Stats& stats) {
  std::string text =
      fmt::format("{} member{} alive", stats.members_alive, stats.members_alive == 1 ? "" : "s");
  if (stats.members_failed > 0) text += fmt::format(", {} failed", stats.members_failed);
  return text;
}

}  // namespace

ServiceManager::Settings ServiceManager::settings_from_environment() {
  Settings settings{.socket = std::string(service_variable("NOTIFY_SOCKET"))};
  const std::string_view watchdog_pid = service_variable("WATCHDOG_PID");
  if (watchdog_pid.empty() ||
      service_number(watchdog_pid) == static_cast<std::uint64_t>(::getpid())) {
    constexpr std::uint64_t day_us = 86'400'000'000;
    const std::uint64_t watchdog_us =
        std::min(service_number(service_variable("WATCHDOG_USEC")), day_us);
    settings.watchdog = std::chrono::microseconds(watchdog_us);
  }
  return settings;
}

ServiceManager::ServiceManager(const Settings& settings) : watchdog_(settings.watchdog) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (settings.socket.empty() || settings.socket.size() >= sizeof address.sun_path) return;
  std::ranges::copy(settings.socket, address.sun_path);
  if (settings.socket.front() == '@') address.sun_path[0] = '\0';
  const auto bytes =
      static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + settings.socket.size());
  io::File socket(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (::connect(socket.descriptor(), reinterpret_cast<const sockaddr*>(&address), bytes) == 0) {
    socket_ = std::move(socket);
  }
}

void ServiceManager::alive(Instant now, std::string_view not_ready_reason,
                           const starling::Stats& stats, bool started) {
  if (!socket_.open()) return;
  const bool ready = ready_ || started || not_ready_reason.empty();
  const std::string status =
      not_ready_reason.empty() ? members_text(stats) : std::string(not_ready_reason);
  // Ping four times per watchdog period, so that a lost ping is harmless.
  const bool ping_due = watchdog_ > Duration::zero() && now - last_ping_ >= watchdog_ / 4;
  std::string lines;
  if (ready && !ready_) lines += "READY=1\n";
  if (status != status_) lines += fmt::format("STATUS={}\n", status);
  if (ping_due) lines += "WATCHDOG=1\n";
  if (lines.empty() || !send(lines)) return;
  ready_ = ready;
  status_ = status;
  if (ping_due) last_ping_ = now;
}

void ServiceManager::reloading(Instant now) {
  const auto us = std::chrono::duration_cast<std::chrono::microseconds>(now.time_since_epoch());
  // Before the agent is ready, READY=1 would make systemd consider startup complete.
  if (ready_) send(fmt::format("RELOADING=1\nMONOTONIC_USEC={}\n", us.count()));
}

void ServiceManager::reloaded() {
  if (ready_) send("READY=1\n");
}

void ServiceManager::stopping() {
  send("STOPPING=1\n");
}

bool ServiceManager::send(std::string_view lines) {
  return socket_.open() && ::send(socket_.descriptor(), lines.data(), lines.size(), MSG_NOSIGNAL) ==
                               static_cast<ssize_t>(lines.size());
}

}  // namespace starling::agent
