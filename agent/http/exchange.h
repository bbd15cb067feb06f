// What is asked over HTTP and what is answered, without a library: values, and answers in pieces.
//
// Everything here runs on the control thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace starling::agent {

// What a client wants. All texts are a stranger's.
struct HttpRequest {
  std::string method;  // "GET" or "POST"; what HEAD asks for looks like a GET
  std::string path;    // without what follows '?', decoded
  std::string name;    // what stands where the path of the route has a word in capitals
  std::vector<std::pair<std::string, std::string>> arguments;  // behind '?', decoded, in order
  std::string accept;                                          // the header
  std::string body;

  // The last one with this key, or "".
  std::string_view argument(std::string_view key) const;
  // A number behind '?': `otherwise` when it is not there, no number or above `most`.
  std::uint64_t number(std::string_view key, std::uint64_t otherwise, std::uint64_t most) const;
};

// An answer, or the rest of one, that comes piece by piece: because it is long, or because it is
// not known yet. Owned by the server, which reads as fast as the client does, and lets it go when
// the client has gone or all was read.
class HttpBody {
 public:
  enum class Then : std::uint8_t {
    more,  // there is more; others have their turn first if nothing came
    wait,  // until wake()
    end,
  };
  virtual ~HttpBody() = default;

  // Adds a piece to `out`, which is empty: some ten KiB, or nothing. Must take well below a
  // millisecond, since everybody else waits.
  virtual Then read(std::string& out) = 0;
  // Once, before the first read(). `wake` may be called at any time, also when the body is gone.
  // A client that has gone without hanging up is only noticed when something is sent to it: who
  // waits for long sends a little now and then.
  virtual void on_wake(std::function<void()> /*wake*/) {}
};

inline constexpr std::string_view json_type = "application/json";
inline constexpr std::string_view plain_type = "text/plain; charset=utf-8";

struct HttpAnswer {
  unsigned status = 200;
  std::string body;
  std::string_view type = json_type;  // a literal
  std::vector<std::pair<std::string, std::string>> headers = {};
  std::unique_ptr<HttpBody> rest = nullptr;  // what comes behind `body`
};

// {"error": "..."}
HttpAnswer http_error(unsigned status, std::string_view text);

// To be called exactly once, at once or later, and harmless when the client has gone.
using HttpDone = std::function<void(HttpAnswer)>;
// `request` is there until the handler returns.
using HttpHandler = std::function<void(const HttpRequest& request, HttpDone done)>;

}  // namespace starling::agent
