// Replaces server.cc in builds without libmicrohttpd. listen() always fails.
#include "agent/api/http/server.h"

namespace starling::agent {

class HttpServer::Impl {
 public:
  Endpoint bound;
};

HttpServer::HttpServer(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
HttpServer::~HttpServer() = default;

std::expected<std::unique_ptr<HttpServer>, std::string> HttpServer::listen(
    const std::string&, EventLoop&, Log&, const HttpRoutes&, HttpAccess, const Options&) {
  return std::unexpected("starling was built without HTTP support: rebuild with libmicrohttpd-dev");
}

const Endpoint& HttpServer::bound() const {
  return impl_->bound;
}
std::size_t HttpServer::clients() const {
  return 0;
}
ClosedConnections HttpServer::closed() const {
  return {};
}
void HttpServer::set_tokens(AccessTokens) {}

}  // namespace starling::agent
