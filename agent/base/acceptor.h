// Accepts connections on a listening socket, for servers on the control thread.
//
// Backs off briefly when the process runs out of file descriptors, because the listener would
// otherwise wake the loop again at once. Accepts at most 64 connections per loop iteration.
// Creates a UNIX socket again if its file is removed. Owned by a server; control thread only.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "agent/base/event_loop.h"
#include "agent/base/file_watch.h"
#include "agent/base/listen_socket.h"
#include "agent/base/log/log.h"

namespace starling::agent {

class Acceptor {
 public:
  struct Names {
    std::string server;  // the log prefix, e.g. "agent.dns"
    std::string kind;    // the LogLimiter kind, e.g. "dns-accept-failed"
  };
  using OnConnection = std::function<void(ListenSocket::Connection)>;

  Acceptor(EventLoop& loop, Log& log, ListenSocket listen_socket, Names names,
           OnConnection on_connection);
  ~Acceptor();
  Acceptor(const Acceptor&) = delete;
  Acceptor& operator=(const Acceptor&) = delete;

  const Endpoint& bound() const { return listen_socket_.bound(); }
  // Accepts no further connection in this loop iteration. A server calls it from on_connection
  // after an eviction, so that it reads from a new connection before a flood can evict that one.
  void end_batch() { batch_ended_ = true; }

 private:
  void accept_pending();
  void restore_file();
  void back_off(int error);
  void update_interest();  // polls the listener unless backing off

  EventLoop& loop_;
  Log& log_;
  ListenSocket listen_socket_;
  const Names names_;
  const OnConnection on_connection_;
  bool batch_ended_ = false;
  EventLoop::TimerId backoff_timer_ = 0;
  std::optional<FileWatch> file_watch_;
};

}  // namespace starling::agent
