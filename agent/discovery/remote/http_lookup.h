// The HTTP routes about members and services, served by a directory.
//
// The client's agent authenticates the client. The directory serves only these routes, which show
// no more than its feeds do. Control thread only.
#pragma once

#include "agent/api/http/routes.h"
#include "agent/discovery/remote/directories.h"

namespace starling::agent {

// The request of a call to a directory, and its first response. The others carry the body.
struct HttpLookup {
  HttpRequest request;

  static constexpr const char* label = "http_lookup";
  static void fields(auto& self, auto&& field) {
    field("path", self.request.path);
    field("arguments", self.request.arguments);
    field("accept", self.request.accept);
  }
};
struct HttpLookupHead {
  unsigned status = 0;
  std::string type;
  bool stale = false;

  static constexpr const char* label = "http_lookup_head";
  static void fields(auto& self, auto&& field) {
    field("status", self.status);
    field("type", self.type);
    field("stale", self.stale);
  }
};

class HttpForwarder {
 public:
  // Wraps the handlers in `routes`. They still serve requests with ?scope=cell, for a member of
  // `cell`, or for a subscribed service. The arguments must outlive the forwarder.
  HttpForwarder(Directories& directories, const MembersMirror& cell, HttpRoutes& routes);
  HttpForwarder(const HttpForwarder&) = delete;
  HttpForwarder& operator=(const HttpForwarder&) = delete;

 private:
  bool is_local(std::string_view route, const HttpRequest& request) const;
  void forward(const HttpRequest& request, HttpDone done);
  void forward_stream(const HttpRequest& request, const HttpHandler& local, HttpDone done);

  Directories& directories_;
  const MembersMirror& cell_;
  std::list<std::unique_ptr<RemoteBody>> pending_;  // until their status arrives
};

// Interleaves two streams of server-sent events, and ends with the first that ends.
std::unique_ptr<ChunkSource> merge_event_streams(
    std::array<std::unique_ptr<ChunkSource>, 2> streams);

// Returns the directory's server. The arguments must outlive it.
fleet::CallServer::Options http_lookups(Context& context, const HttpRoutes& routes);

}  // namespace starling::agent
