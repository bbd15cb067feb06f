// Runs the health check of one service: an HTTP request, a TCP connection or a command.
//
// One check runs at a time and completes within its timeout. libcurl, driven by the loop, handles
// HTTP and TCP; commands run like event handlers (agent/base/script.h). Owned by CheckRunner.
// Call only on the loop's thread, which must block SIGPIPE.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include <curl/curl.h>

#include "agent/base/event_loop.h"
#include "agent/base/script.h"
#include "agent/config/services.h"

namespace starling::agent {

class CheckProbe {
 public:
  // `text` describes the result: "HTTP 503", "exit status 1".
  struct Answer {
    CheckStatus status = CheckStatus::critical;
    std::string text;
    std::string reason = {};  // a failure's code for the tag, at most 8 bytes: "http 503", "exit 1"
  };
  using Done = std::function<void(const Answer&)>;

  // `environment` holds the NAME=VALUE entries for commands.
  CheckProbe(EventLoop& loop, CheckSpec check, std::vector<std::string> environment);
  ~CheckProbe();
  CheckProbe(const CheckProbe&) = delete;
  CheckProbe& operator=(const CheckProbe&) = delete;

  // Calls `done` once, never from within this call, and not at all if the probe is destroyed first.
  void ask(Done done);

 private:
  using CurlList = std::unique_ptr<curl_slist, decltype(&curl_slist_free_all)>;

  void run_script();
  void transfer();
  void set_request();
  void set_tls();
  void set_server_name();
  void drive_transfer(curl_socket_t socket, int events);
  void end(CURLcode result);
  void answer(Answer answer);
  static int on_socket(CURL* easy, curl_socket_t socket, int what, void* self, void* unused);
  static int on_request(void* self, char* peer_ip, char* own_ip, int peer_port, int own_port);
  static int on_timer(CURLM* multi, long milliseconds, void* self);

  EventLoop& loop_;
  const CheckSpec check_;
  const std::vector<std::string> environment_;
  Done done_;
  ScriptRunner scripts_;
  CURLM* const multi_;
  CurlList headers_{nullptr, curl_slist_free_all}, connect_to_{nullptr, curl_slist_free_all};
  std::string first_host_;  // the host of the transfer's first request
  int first_port_ = 0;
  CURL* easy_ = nullptr;  // set during a transfer
  EventLoop::TimerId timer_ = 0;
};

}  // namespace starling::agent
