// The HTTP routes about members and services, served by a directory.
//
// The client's agent authenticates the client. The directory serves only these routes, which show
// no more than its feeds do. Control thread only.
#pragma once

#include "agent/api/http/routes.h"
#include "agent/discovery/remote/directories.h"

namespace starling::agent {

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
  std::optional<Endpoint> last_directory_;
  std::list<std::unique_ptr<RemoteBody>> pending_;  // until their status arrives
};

// Interleaves two streams of server-sent events, and ends with the first that ends.
std::unique_ptr<ChunkSource> merge_event_streams(
    std::array<std::unique_ptr<ChunkSource>, 2> streams);

// Returns the directory's server. The arguments must outlive it.
fleet::CallServer::Options http_lookups(Context& context, const HttpRoutes& routes);

}  // namespace starling::agent
