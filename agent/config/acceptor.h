// Lets in whoever comes to a door, for servers on the control thread.
//
// When the process has no descriptors left it rests for a moment: the listener would wake the loop
// again at once. Owned by a server; control thread only. Bound: 64 guests a turn of the loop.
#pragma once

#include <functional>
#include <string>

#include "agent/config/listen_socket.h"
#include "agent/log/log.h"
#include "agent/loop/event_loop.h"

namespace starling::agent {

class Acceptor {
 public:
  struct Names {
    std::string server;  // for the log: "agent.dns"
    std::string kind;    // of its lines: "dns-accept-failed"
  };
  using OnConnection = std::function<void(RpcListenSocket::Connection)>;

  Acceptor(EventLoop& loop, Log& log, RpcListenSocket listen_socket, Names names,
           OnConnection on_connection);
  ~Acceptor();
  Acceptor(const Acceptor&) = delete;
  Acceptor& operator=(const Acceptor&) = delete;

  const Endpoint& bound() const { return listen_socket_.bound(); }
  // Who comes while it is full waits outside; also from within on_connection.
  void set_full(bool full);

 private:
  void let_in();
  void rest(int error);
  void look();  // at the door, unless there is a reason not to

  EventLoop& loop_;
  Log& log_;
  RpcListenSocket listen_socket_;
  const Names names_;
  const OnConnection on_connection_;
  bool full_ = false;
  EventLoop::TimerId rest_timer_ = 0;
};

}  // namespace starling::agent
