// Answers DNS questions about services, members and addresses in one domain, with Consul's naming.
//
//   web.service.DOMAIN         A, AAAA, SRV   the instances that are up, in random order
//   _web._tcp.service.DOMAIN   SRV            those instances, in RFC 2782 form
//   NAME.node.DOMAIN           A, AAAA        a live member
//   0a000107.addr.DOMAIN       A, AAAA        the address encoded in the name; used as SRV target
//   7.1.0.10.in-addr.arpa      PTR            the members and services there; also ip6.arpa
//
// Performs no I/O. If not all instances fit, the subset depends on the client. HAProxy removes a
// server as soon as one answer omits it, so each client keeps getting the same instances while they
// are up, and different clients get different ones. Control thread only.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/discovery/address_index.h"
#include "agent/discovery/case_index.h"
#include "agent/discovery/dns_message.h"
#include "agent/discovery/service_index.h"
#include "core/base/rng.h"
#include "node/member/mirror/mirror.h"
#include "node/view_status.h"

namespace starling::agent {

// Converts the labels before ".service" to a name in the ServiceIndex: "_web._tcp" (RFC 2782) to
// "web", and "_web._v2" to "v2.web".
std::string service_in_question(std::string_view labels);

class DnsAnswers {
 public:
  struct Options {
    std::string domain = "starling";  // in lower case
    std::uint32_t ttl_seconds = 1;
    // The local member's name. It is part of the hash that selects a client's instances, so that
    // clients on different machines get different ones although all connect from 127.0.0.1.
    std::string own_name;
    std::uint64_t seed = 0;
    node::ViewSource view = node::complete_view;
    ContactMonitor* contact = nullptr;  // if set, must outlive this object
  };
  struct Requester {
    IpAddress address;
    // Answer size limit. UDP answers are also limited to the EDNS size, or 512 bytes.
    std::size_t bytes_max = 65'535;
    bool stream = false;
    // Send a truncated answer without records, so that the client retries over TCP.
    bool refer_to_stream = false;
    std::string_view agent = {};  // for a forwarded question, replaces Options::own_name
    std::vector<RowSet::Row>* listed = nullptr;  // if set, receives the rows of the instances
  };

  // `members` and `services` must outlive it.
  DnsAnswers(MembersMirror& members, const ServiceIndex& services, Options options);

  // Returns an empty vector if no answer should be sent.
  std::vector<std::byte> answer(Bytes packet, const Requester& requester);

 private:
  // Each returns whether the name exists, and adds its records. `name` is the lower-case part
  // before the domain.
  DnsOutcome fill(std::string_view name, const DnsQuestion& question, const Requester& requester,
                  DnsAnswer& answer);
  DnsOutcome service(std::string_view name, const DnsQuestion& question, const Requester& requester,
                     DnsAnswer& answer);
  DnsOutcome reverse(const IpAddress& address, const DnsQuestion& question,
                     DnsAnswer& answer) const;
  DnsOutcome node(std::string_view name, const DnsQuestion& question, DnsAnswer& answer) const;

  const MembersMirror& members_;
  const ServiceIndex& services_;
  const Options options_;
  CaseIndex capitals_;
  AddressIndex addresses_;
  Rng rng_;
};

// Convert between an address of 4 or 16 bytes and its hexadecimal label, such as "0a000107".
std::string address_label(const IpAddress& address);
std::optional<IpAddress> address_in(std::string_view label);

}  // namespace starling::agent
