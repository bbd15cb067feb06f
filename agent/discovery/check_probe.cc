#include "agent/discovery/check_probe.h"

#include <cerrno>
#include <cstdlib>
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

constexpr long check_redirects_max = 10;

using CurlUrl = std::unique_ptr<CURLU, decltype(&curl_url_cleanup)>;

CurlUrl parse_check_url(const char* text) {
  CurlUrl url(curl_url(), curl_url_cleanup);
  curl_url_set(url.get(), CURLUPART_URL, text, 0);
  return url;
}

// Returns an empty string if the URL is invalid.
std::string url_part(const CurlUrl& url, CURLUPart part) {
  char* text = nullptr;
  if (curl_url_get(url.get(), part, &text, 0) != CURLUE_OK) return "";
  std::string copy = text;
  curl_free(text);
  return copy;
}

CheckStatus status_of_result(bool passes, bool warns) {
  return passes ? CheckStatus::passing : warns ? CheckStatus::warning : CheckStatus::critical;
}

std::string script_reason(const ScriptResult& result) {
  using End = ScriptResult::End;
  if (result.end == End::exited) return fmt::format("exit {}", result.status);
  if (result.end == End::timed_out) return "timeout";
  return result.end == End::signalled ? "signal" : "error";
}

std::string transfer_reason(CURLcode result, long os_error) {
  switch (result) {
    case CURLE_COULDNT_CONNECT:
      return os_error == ECONNREFUSED ? "refused" : "connect";
    case CURLE_OPERATION_TIMEDOUT:
      return "timeout";
    case CURLE_COULDNT_RESOLVE_HOST:
      return "dns";
    case CURLE_TOO_MANY_REDIRECTS:
      return "redirect";
    case CURLE_SSL_CONNECT_ERROR:
    case CURLE_PEER_FAILED_VERIFICATION:
    case CURLE_SSL_CERTPROBLEM:
    case CURLE_SSL_CACERT_BADFILE:
    case CURLE_SSL_CLIENTCERT:
      return "tls";
    case CURLE_GOT_NOTHING:
    case CURLE_PARTIAL_FILE:
    case CURLE_SEND_ERROR:
    case CURLE_RECV_ERROR:
      return "closed";
    default:
      return "error";
  }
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
  scripts_.run(
      {.command = check_.what,
       .environment = environment_,
       .input = {},
       .arguments = check_.arguments},
      {.on_slow = {}, .on_start = {}, .on_end = [this](const ScriptResult& result) {
         answer({.status = status_of_result(result.succeeded(), script_reason(result) == "exit 1"),
                 .text = to_text(result),
                 .reason = script_reason(result)});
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
  if (!connects) {
    set_request();
    set_tls();
  }
  curl_multi_add_handle(multi_, easy_);  // arms the timer that starts the transfer
}

void CheckProbe::set_request() {
  const HttpCheckOptions& http = check_.http;
  const bool posts = http.method == "POST" || http.method == "PUT" || !http.body.empty();
  if (posts) {
    curl_easy_setopt(easy_, CURLOPT_POSTFIELDSIZE, static_cast<long>(http.body.size()));
    curl_easy_setopt(easy_, CURLOPT_POSTFIELDS, http.body.c_str());
  }
  if (http.method == "HEAD") {
    curl_easy_setopt(easy_, CURLOPT_NOBODY, 1L);
  } else if (http.method != (posts ? "POST" : "GET")) {
    curl_easy_setopt(easy_, CURLOPT_CUSTOMREQUEST, http.method.c_str());
  }
  headers_.reset();
  for (const std::string& header : http.headers)
    headers_.reset(curl_slist_append(headers_.release(), header.c_str()));
  curl_easy_setopt(easy_, CURLOPT_HTTPHEADER, headers_.get());
  curl_easy_setopt(easy_, CURLOPT_FOLLOWLOCATION, http.disable_redirects ? 0L : 1L);
  curl_easy_setopt(easy_, CURLOPT_MAXREDIRS, check_redirects_max);
  if (http.headers.empty() && http.body.empty() && http.cert_file.empty()) return;
  first_host_.clear();
  curl_easy_setopt(easy_, CURLOPT_PREREQFUNCTION, on_request);
  curl_easy_setopt(easy_, CURLOPT_PREREQDATA, this);
}

// libcurl repeats custom headers after a redirect, which could disclose a credential.
int CheckProbe::on_request(void* self, char*, char*, int port, int) {
  CheckProbe& probe = *static_cast<CheckProbe*>(self);
  char* text = nullptr;
  curl_easy_getinfo(probe.easy_, CURLINFO_EFFECTIVE_URL, &text);
  const CurlUrl url = parse_check_url(text);
  const std::string host = url_part(url, CURLUPART_HOST);
  if (probe.first_host_.empty()) {
    probe.first_host_ = host;
    probe.first_port_ = port;
  }
  // Another port may belong to another user.
  const bool same_server = host == probe.first_host_ &&
                           (port == probe.first_port_ || (probe.first_port_ == 80 && port == 443));
  const bool downgraded =
      probe.check_.what.starts_with("https") && url_part(url, CURLUPART_SCHEME) != "https";
  return same_server && !downgraded ? CURL_PREREQFUNC_OK : CURL_PREREQFUNC_ABORT;
}

void CheckProbe::set_tls() {
  const HttpCheckOptions& http = check_.http;
  // A resumed session or a cached CA file would hide an expired or replaced certificate.
  curl_easy_setopt(easy_, CURLOPT_SSL_SESSIONID_CACHE, 0L);
  curl_easy_setopt(easy_, CURLOPT_CA_CACHE_TIMEOUT, 0L);
  curl_easy_setopt(easy_, CURLOPT_SSL_VERIFYPEER, http.tls_skip_verify ? 0L : 1L);
  curl_easy_setopt(easy_, CURLOPT_SSL_VERIFYHOST, http.tls_skip_verify ? 0L : 2L);
  if (!http.ca_file.empty()) {
    curl_easy_setopt(easy_, CURLOPT_CAINFO, http.ca_file.c_str());
    curl_easy_setopt(easy_, CURLOPT_CAPATH, static_cast<const char*>(nullptr));
  } else if (const char* bundle = std::getenv("SSL_CERT_FILE"); bundle != nullptr && *bundle != 0) {
    // libcurl ignores this variable of OpenSSL, and its default path depends on the distribution.
    curl_easy_setopt(easy_, CURLOPT_CAINFO, bundle);
  }
  if (!http.cert_file.empty()) {
    curl_easy_setopt(easy_, CURLOPT_SSLCERT, http.cert_file.c_str());
    curl_easy_setopt(easy_, CURLOPT_SSLKEY, http.key_file.c_str());
  }
  if (!http.tls_server_name.empty()) set_server_name();
}

// libcurl takes the server name from the URL, so request that name and connect to the original
// host.
void CheckProbe::set_server_name() {
  const std::string& name = check_.http.tls_server_name;
  const CurlUrl url = parse_check_url(check_.what.c_str());
  const std::string route = fmt::format("{}::{}:", name, url_part(url, CURLUPART_HOST));
  connect_to_.reset(curl_slist_append(nullptr, route.c_str()));
  curl_easy_setopt(easy_, CURLOPT_CONNECT_TO, connect_to_.get());
  curl_url_set(url.get(), CURLUPART_HOST, name.c_str(), 0);
  curl_easy_setopt(easy_, CURLOPT_URL, url_part(url, CURLUPART_URL).c_str());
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
  long status = 0, os_error = 0;
  curl_easy_getinfo(easy_, CURLINFO_OS_ERRNO, &os_error);
  curl_easy_getinfo(easy_, CURLINFO_RESPONSE_CODE, &status);
  curl_multi_remove_handle(multi_, easy_);
  curl_easy_cleanup(std::exchange(easy_, nullptr));
  if (result == CURLE_ABORTED_BY_CALLBACK) {
    return answer({.text =
                       "redirect to another server or to plain HTTP could disclose credentials; "
                       "check the target URL instead",
                   .reason = "redirect"});
  }
  if (result != CURLE_OK)
    return answer(
        {.text = curl_easy_strerror(result), .reason = transfer_reason(result, os_error)});
  if (check_.kind == CheckSpec::Kind::tcp)
    return answer({.status = CheckStatus::passing, .text = "connection accepted"});
  answer({.status = status_of_result(status >= 200 && status < 300, status == 429),
          .text = fmt::format("HTTP {}", status),
          .reason = fmt::format("http {}", status)});
}

}  // namespace starling::agent
