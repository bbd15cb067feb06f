// The DNS server's sockets: receives questions over UDP and TCP and sends answers from DnsAnswers.
//
// Owned by Discovery; control thread only. A question has at most 1024 bytes, and each TCP
// connection is served one question at a time. At the connection limit, the connection that has
// been idle longest is closed.
//
// UDP source addresses can be spoofed, so a UDP answer to a remote client has at most 1232 bytes. A
// client that exceeds the rate limit gets only a truncated answer, no longer than its question,
// which makes it retry over TCP.
#pragma once

#include <array>
#include <expected>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "agent/base/acceptor.h"
#include "agent/base/event_loop.h"
#include "agent/base/hash_key.h"
#include "agent/base/log/log.h"
#include "agent/discovery/dns_answer.h"
#include "io/file.h"

namespace starling::agent {

class DnsServer {
 public:
  // Answers a question during the call or later. An empty answer is not sent.
  using Done = std::function<void(std::vector<std::byte> answer)>;
  using Forwarder = std::function<void(Bytes question, const DnsAnswers::Requester&, Done)>;
  struct Options {
    std::size_t streams_max = 64;
    // TCP idle timeout since the last complete question; checked once per second.
    Duration quiet_time_max = std::chrono::seconds(30);
    unsigned answers_per_second = 1000;    // rate limit per remote IPv4 /24 or IPv6 /56
    bool trust_loopback = true;            // false applies the remote limits to loopback too
    const Forwarder* forwarder = nullptr;  // used while it is not empty; must outlive the server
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

  // Returns the bound endpoint, with the actual port if 0 was requested.
  const Endpoint& bound() const { return acceptor_.bound(); }
  std::size_t streams() const { return streams_.size(); }

 private:
  struct Stream {
    io::File socket;
    IpAddress from;
    Instant since;  // time of the last complete question
    std::vector<std::byte> received, to_send;
    std::size_t sent = 0;
    bool ended = false;                        // the client has closed its side
    std::shared_ptr<void> awaits_answer = {};  // the answer has a weak pointer to it
  };
  DnsServer(EventLoop& loop, Log& log, DnsAnswers& answers, const Options& options,
            ListenSocket listen_socket, io::File packets);

  void answer(Bytes question, const DnsAnswers::Requester& requester, Done done);
  void on_packets();
  bool is_trusted(const IpAddress& from) const;  // loopback, so answers cannot harm third parties
  bool is_rate_limited(const IpAddress& from);

  void on_accept(ListenSocket::Connection connection);
  void on_stream(int descriptor, short events);
  bool read_from(Stream& stream);  // returns false if the connection must be closed
  bool write_to(Stream& stream);
  void answer_next(Stream& stream);
  void check_streams();
  void drop(int descriptor);

  EventLoop& loop_;
  Log& log_;
  DnsAnswers& answers_;
  const Options options_;
  Acceptor acceptor_;                        // for streams
  const std::shared_ptr<io::File> packets_;  // pending answers have weak pointers to it
  std::map<int, Stream> streams_;
  EventLoop::TimerId check_timer_ = 0;

  // Answers in the current second, by hash of the source. Colliding sources share the limit.
  std::array<unsigned, 1024> answered_{};
  Instant second_{};
  const HashKey key_ = random_hash_key();
};

}  // namespace starling::agent
