// Fuzzes the DNS server. An answer, if there is one, must fit the size limit and repeat the
// question's id. It must not parse as a question, so that it cannot trigger another answer.
#include "agent/discovery/dns_answer.h"
#include "agent/discovery/remote/dns_lookup.h"
#include "agent/discovery/remote/http_lookup.h"
#include "tests/agent/discovery/some_members.h"
#include "tests/fuzz/round_trip.h"

namespace starling {
namespace {

void check_question(Bytes input) {
  using namespace agent;
  check_round_trips<DnsLookup, HttpLookup, HttpLookupHead>(input);  // as a directory receives them
  static SomeMembers members;
  static ServiceIndex index(members.mirror, {});
  static DnsAnswers answers(members.mirror, index, {.own_name = "me", .seed = 1});
  if (members.mirror.size() == 0) {
    for (std::uint8_t i = 0; i < 40; ++i) {
      members.put("m" + std::to_string(i), {{"role", "web"}, {"svc.db", "5432"}},
                  MemberStatus::alive, IpAddress::v4(10, 0, 0, i));
    }
  }
  for (const bool stream : {false, true}) {
    const std::size_t bytes_max = stream ? 65'535 : 1232;
    const std::vector<std::byte> answer =
        answers.answer(input, {.bytes_max = bytes_max, .stream = stream});
    if (answer.empty()) continue;
    CHECK(answer.size() <= bytes_max && answer.size() >= 12);
    CHECK(equal(Bytes(answer).first(2), input.first(2)));
    CHECK(!read_dns_question(answer));
  }
}

}  // namespace
}  // namespace starling

FUZZ_TARGET(dns_question, starling::check_question)
