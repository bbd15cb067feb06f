// DNS answers about other cells, served by a directory and cached for their TTL.
//
// The call for an answer with instances stays open as a lease (Gray, Cheriton 1989). The directory
// ends it with an error when one of their members changes, and the answer then expires.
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
    std::unique_ptr<fleet::Call> lease;
    std::size_t bytes() const { return 2 * sizeof(Cached) + key.size() + answer.size(); }
  };
  bool needs_directory(const DnsQuestion& question, const Message& local) const;
  // `done` receives `fallback` if no directory answers.
  void forward(const std::string& key, const DnsLookup& lookup, Message fallback,
               DnsServer::Done done);
  void store(const std::string& key, Message answer, std::unique_ptr<fleet::Call> lease);
  void evict(std::list<Cached>::iterator entry);

  Directories& directories_;
  const Config& config_;
  std::list<Cached> cache_;  // oldest first
  std::map<std::string_view, std::list<Cached>::iterator> by_key_;
  std::size_t cache_bytes_ = 0;
  std::list<std::unique_ptr<fleet::Call>> lookups_;  // not yet answered
};

// A lease covers the default dns_ttl. Beyond these bounds, a directory answers without one.
inline constexpr Duration dns_lease_time = std::chrono::seconds(1);
inline constexpr std::size_t dns_leases_max = 4096, dns_leased_instances_max = 262'144;

// Returns the directory's server. It denies no name while `view` is partial, so the agents keep
// their last answers. `members` is the table of `answers`. The arguments must outlive the server.
fleet::CallServer::Options dns_lookups(Context& context, DnsAnswers& answers,
                                       MembersMirror& members, const fleet::View& view);

}  // namespace starling::agent
