// DNS answers about other cells, served by a directory and cached for their TTL.
//
// Without a directory, a question gets its last answer that had records. Otherwise it gets
// SERVFAIL, and never NXDOMAIN or the instances of only one cell. Control thread only.
#pragma once

#include "agent/config/config.h"
#include "agent/discovery/dns_server.h"
#include "agent/discovery/remote/directories.h"

namespace starling::agent {

// The request of a call to a directory, whose response is a DNS message.
struct DnsLookup {
  std::string question, agent, client_address;
  std::uint16_t bytes_max = 0;
  bool stream = false;

  static constexpr const char* label = "dns_lookup";
  static void fields(auto& self, auto&& field) {
    field("question", self.question);
    field("agent", self.agent);
    field("client_address", self.client_address);
    field("bytes_max", self.bytes_max);
    field("stream", self.stream);
  }
};

class DnsForwarder {
 public:
  static constexpr std::size_t cache_bytes_max = 1U << 20;  // the oldest answers are evicted
  static constexpr std::size_t lookups_max = 256;

  // The arguments must outlive the forwarder.
  DnsForwarder(Directories& directories, const Config& config)
      : directories_(directories), config_(config) {}

  // See DnsServer::Forwarder. `local` answers from the members that this agent stores.
  void answer(DnsAnswers& local, Bytes packet, const DnsAnswers::Requester& requester,
              DnsServer::Done done);

 private:
  using Message = std::vector<std::byte>;
  struct Cached {
    std::string key;
    Message answer;
    Instant expires;
    std::size_t bytes() const { return 2 * sizeof(Cached) + key.size() + answer.size(); }
  };
  bool needs_directory(const DnsQuestion& question, const Message& local) const;
  void store(const std::string& key, Message answer);
  void evict(std::list<Cached>::iterator entry);

  Directories& directories_;
  const Config& config_;
  std::list<Cached> cache_;  // oldest first
  std::map<std::string_view, std::list<Cached>::iterator> by_key_;
  std::size_t cache_bytes_ = 0;
  std::list<std::unique_ptr<fleet::Call>> lookups_;
};

// Returns the directory's server. It denies no name while `view` is partial, so the agents keep
// their last answers. The arguments must outlive it.
fleet::CallServer::Options dns_lookups(DnsAnswers& answers, const fleet::View& view);

}  // namespace starling::agent
