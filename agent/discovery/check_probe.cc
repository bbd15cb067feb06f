#include "agent/discovery/check_probe.h"

#include <utility>

#include <fmt/format.h>

#include "wire/base/check.h"

namespace starling::agent {
namespace {

std::size_t drop_body(char*, std::size_t size, std::size_t count, void*) {
  return size * count;
}

ScriptLimits limits_of(const CheckSpec& check) {
  ScriptLimits limits;
  limits.time_limit = check.timeout;
  limits.kill_with_runner = true;
  return limits;
}

}  // namespace

CheckProbe::CheckProbe(EventLoop& loop, CheckSpec check, std::vector<std::string> environment)
    : loop_(loop),
      check_(std::move(check)),
      environment_(std::move(environment)),
      scripts_(loop, limits_of(check_)),
      multi_(curl_multi_init()) {
  CHECK(multi_ != nullptr);
  curl_multi_setopt(multi_, CURLMOPT_SOCKETFUNCTION, on_socket);
  curl_multi_setopt(multi_, CURLMOPT_SOCKETDATA, this);
  curl_multi_setopt(multi_, CURLMOPT_TIMERFUNCTION, on_timer);
  curl_multi_setopt(multi_, CURLMOPT_TIMERDATA, this);
}

CheckProbe::~CheckProbe() {
  if (easy_ != nullptr) {
    curl_multi_remove_handle(multi_, easy_);
    curl_easy_cleanup(easy_);
  }
  curl_multi_cleanup(multi_);
  loop_.cancel(timer_);
}

void CheckProbe::ask(Done done) {
  CHECK(!done_);
  done_ = std::move(done);
  check_.kind == CheckSpec::Kind::script ? run_script() : transfer();
}

void CheckProbe::answer(Answer answer) {
  std::exchange(done_, nullptr)(answer);
}

void CheckProbe::run_script() {
  scripts_.run({.command = check_.what, .environment = environment_, .input = {}},
               {.on_slow = {}, .on_input_done = {}, .on_end = [this](const ScriptResult& result) {
                  answer({.healthy = result.succeeded(), .text = to_text(result)});
                }});
}

void CheckProbe::transfer() {
  const bool connects = check_.kind == CheckSpec::Kind::tcp;
  easy_ = curl_easy_init();
  CHECK(easy_ != nullptr);
  const std::string address = connects ? "http://" + check_.what : check_.what;
  curl_easy_setopt(easy_, CURLOPT_URL, address.c_str());
  curl_easy_setopt(easy_, CURLOPT_CONNECT_ONLY, connects ? 1L : 0L);
  curl_easy_setopt(easy_, CURLOPT_PROTOCOLS_STR, "http,https");
  curl_easy_setopt(easy_, CURLOPT_PROXY, "");  // ignore proxy environment variables
  curl_easy_setopt(easy_, CURLOPT_NOSIGNAL, 1L);
  // An unresponsive name server must not block other checks or shutdown.
  curl_easy_setopt(easy_, CURLOPT_QUICK_EXIT, 1L);
  curl_easy_setopt(easy_, CURLOPT_FORBID_REUSE,
                   1L);  // each check must open a new connection
  curl_easy_setopt(easy_, CURLOPT_USERAGENT, "starling-check");
  curl_easy_setopt(easy_, CURLOPT_WRITEFUNCTION, drop_body);
  curl_easy_setopt(easy_, CURLOPT_TIMEOUT_MS,
                   static_cast<long>(check_.timeout / std::chrono::milliseconds(1)));
  curl_multi_add_handle(multi_, easy_);  // arms the timer that starts the transfer
}

int CheckProbe::on_socket(CURL*, curl_socket_t socket, int what, void* self, void*) {
  CheckProbe& probe = *static_cast<CheckProbe*>(self);
  if (what == CURL_POLL_REMOVE) {
    probe.loop_.forget(socket);
    return 0;
  }
  const int events =
      ((what & CURL_POLL_IN) != 0 ? POLLIN : 0) | ((what & CURL_POLL_OUT) != 0 ? POLLOUT : 0);
  probe.loop_.watch(socket, static_cast<short>(events), [&probe, socket](short ready) {
    probe.drive_transfer(socket, ((ready & POLLIN) != 0 ? CURL_CSELECT_IN : 0) |
                                     ((ready & POLLOUT) != 0 ? CURL_CSELECT_OUT : 0) |
                                     ((ready & (POLLERR | POLLHUP)) != 0 ? CURL_CSELECT_ERR : 0));
  });
  return 0;
}

int CheckProbe::on_timer(CURLM*, long milliseconds, void* self) {
  CheckProbe& probe = *static_cast<CheckProbe*>(self);
  probe.loop_.cancel(probe.timer_);
  probe.timer_ = 0;
  if (milliseconds < 0) return 0;
  probe.timer_ = probe.loop_.after(std::chrono::milliseconds(milliseconds), [&probe] {
    probe.timer_ = 0;
    probe.drive_transfer(CURL_SOCKET_TIMEOUT, 0);
  });
  return 0;
}

void CheckProbe::drive_transfer(curl_socket_t socket, int events) {
  int running = 0, left = 0;
  curl_multi_socket_action(multi_, socket, events, &running);
  const CURLMsg* const message = curl_multi_info_read(multi_, &left);
  if (message != nullptr && message->msg == CURLMSG_DONE) end(message->data.result);
}

void CheckProbe::end(CURLcode result) {
  long status = 0;
  curl_easy_getinfo(easy_, CURLINFO_RESPONSE_CODE, &status);
  curl_multi_remove_handle(multi_, easy_);
  curl_easy_cleanup(std::exchange(easy_, nullptr));
  if (result != CURLE_OK) return answer({.text = curl_easy_strerror(result)});
  if (check_.kind == CheckSpec::Kind::tcp)
    return answer({.healthy = true, .text = "connection accepted"});
  answer({.healthy = status >= 200 && status < 300, .text = fmt::format("HTTP {}", status)});
}

}  // namespace starling::agent
