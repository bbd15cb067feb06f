// What the name server answers: services, members and addresses of one domain, in Consul's grammar.
//
//   web.service.DOMAIN         A, AAAA, SRV   the instances that are up, in random order
//   _web._tcp.service.DOMAIN   SRV            the same, as RFC 2782 has it
//   NAME.node.DOMAIN           A, AAAA        a living member
//   0a000107.addr.DOMAIN       A, AAAA        the address in the name, to which SRV records lead
//
// A question and the members in, an answer out; no socket. Where not all fit, the choice depends on
// who asks: HAProxy takes a server out as soon as one answer lacks it, so an asker is always told
// of the same ones while they are up, and another asker of others. Control thread only.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/discovery/case_index.h"
#include "agent/discovery/dns_message.h"
#include "agent/discovery/service_index.h"
#include "agent/members/mirror.h"
#include "core/base/rng.h"

namespace starling::agent {

class DnsAnswers {
 public:
  struct Options {
    std::string domain = "starling";  // in lower case
    std::uint32_t ttl_seconds = 1;
    // On every machine the asker is 127.0.0.1: this tells them apart.
    std::string own_name;
    std::uint64_t seed = 0;
  };
  struct Asker {
    IpAddress address;
    // Of an answer; over UDP also what the question says, or 512.
    std::size_t bytes_max = 65'535;
    bool stream = false;
    // It gets no records, but is told to ask again over a stream.
    bool refer_to_stream = false;
  };

  // `members` and `services` must outlive it.
  DnsAnswers(MembersMirror& members, const ServiceIndex& services, Options options);

  // Empty: there is nothing to be sent back.
  std::vector<std::byte> answer(Bytes packet, const Asker& asker);

 private:
  // Each says whether there is such a name, and adds what is known of it. `name` is what stands
  // before the domain, in lower case.
  DnsOutcome fill(std::string_view name, const DnsQuestion& question, const Asker& asker,
                  DnsAnswer& answer);
  DnsOutcome service(std::string_view name, const DnsQuestion& question, const Asker& asker,
                     DnsAnswer& answer);
  DnsOutcome node(std::string_view name, const DnsQuestion& question, DnsAnswer& answer) const;

  const MembersMirror& members_;
  const ServiceIndex& services_;
  const Options options_;
  CaseIndex capitals_;
  Rng rng_;
};

// "0a000107": four or sixteen bytes; the second reads it.
std::string address_label(const IpAddress& address);
std::optional<IpAddress> address_in(std::string_view label);

}  // namespace starling::agent
