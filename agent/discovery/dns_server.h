// The name server's sockets: questions by UDP and TCP, answers from DnsAnswers.
//
// Owned by Doors, control thread only. Bounds: Options; a question has 1024 bytes at most, and one
// of a stream is answered at a time. Answers by UDP go to whoever the sender says it is: others
// than this machine get 1232 bytes at the most, and beyond a number a second only the word to come
// by TCP, which is no longer than their question. When all places for streams are taken, the one
// that was quiet for longest goes.
#pragma once

#include <array>
#include <expected>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "agent/base/hash_key.h"
#include "agent/config/acceptor.h"
#include "agent/discovery/dns_answer.h"
#include "agent/log/log.h"
#include "agent/loop/event_loop.h"
#include "io/file.h"

namespace starling::agent {

class DnsServer {
 public:
  struct Options {
    std::size_t streams_max = 64;
    // Since the last whole question of a stream; kept to a second.
    Duration quiet_time_max = std::chrono::seconds(30);
    unsigned answers_a_second = 1000;  // to a source other than this machine
    bool trusts_this_machine = true;   // false: nobody gets more
  };

  // `address` is host:port; `answers` must outlive the server. The error is Go's, e.g.
  // "listen udp 127.0.0.1:8600: bind: address already in use".
  static std::expected<std::unique_ptr<DnsServer>, std::string> listen(const std::string& address,
                                                                       EventLoop& loop, Log& log,
                                                                       DnsAnswers& answers,
                                                                       const Options& options);
  ~DnsServer();
  DnsServer(const DnsServer&) = delete;
  DnsServer& operator=(const DnsServer&) = delete;

  // The port is known even when 0 was asked for.
  const Endpoint& bound() const { return acceptor_.bound(); }
  std::size_t streams() const { return streams_.size(); }

 private:
  struct Stream {
    io::File socket;
    IpAddress from;
    Instant since;  // of the last whole question
    std::vector<std::byte> received, to_send;
    std::size_t sent = 0;
    bool ended = false;  // nothing more comes
  };
  DnsServer(EventLoop& loop, Log& log, DnsAnswers& answers, const Options& options,
            RpcListenSocket listen_socket, io::File packets);

  void on_packets();
  bool is_near(const IpAddress& from) const;  // nothing that it is sent can harm others
  bool is_flood(const IpAddress& from);

  void welcome(RpcListenSocket::Connection connection);
  void on_stream(int descriptor, short events);
  bool read_from(Stream& stream);  // false: it is over
  bool write_to(Stream& stream);
  void answer_next(Stream& stream);
  void check_streams();
  void drop(int descriptor);

  EventLoop& loop_;
  DnsAnswers& answers_;
  const Options options_;
  Acceptor acceptor_;  // for streams
  io::File packets_;
  std::map<int, Stream> streams_;
  EventLoop::TimerId check_timer_ = 0;

  // Answers in this second by source; sources that share a place share the bound.
  std::array<unsigned, 1024> answered_{};
  Instant second_{};
  const HashKey key_ = random_place_key();
};

}  // namespace starling::agent
