#include "agent/discovery/remote/dns_lookup.h"

#include "node/member/base/go_text.h"

namespace starling::agent {
namespace {

constexpr std::size_t answer_header_bytes = 12;

DnsOutcome outcome_of(Bytes answer) {
  return static_cast<DnsOutcome>(answer[3] & std::byte{0xf});
}

bool has_records(Bytes answer) {
  return Reader(answer.subspan(6)).u16() > 0;
}

// Ignores the id, the case of the name and the EDNS options, which resolvers randomize.
std::string cache_key(const DnsQuestion& question, DnsLookup lookup) {
  lookup.question = to_lower(question.name);
  return encode_fields(std::tuple(lookup, question.type, question.of_class, question.flags,
                                  question.answer_bytes_max.value_or(0)));
}

// Copies the id and the name's case from `packet` into a cached answer.
std::vector<std::byte> addressed_to(Bytes packet, const DnsQuestion& question,
                                    std::vector<std::byte> answer) {
  std::ranges::copy(packet.first(2), answer.begin());
  if (answer.size() >= answer_header_bytes + question.section.size())
    std::ranges::copy(question.section, answer.begin() + answer_header_bytes);
  return answer;
}

std::vector<std::byte> server_failure(const DnsQuestion& question) {
  DnsAnswer answer(question, 512, 0);
  answer.set(DnsOutcome::server_failure);
  answer.set_extended_error(DnsExtendedError::not_ready);
  return std::move(answer).finish();
}

// The open calls of a directory, by the members that their answers list.
class DnsLeases {
 public:
  DnsLeases(Context& context, MembersMirror& members)
      : context_(context),
        changes_(members.changes().add(
            [this](const MembersMirror::Change& change) { revoke(change.row); })) {}

  // Finishes `reply`, now or later. This object must outlive it.
  void grant(fleet::Reply& reply, const std::vector<RowSet::Row>& rows) {
    if (rows.empty()) return reply.finish();
    if (leases_.size() == dns_leases_max ||
        by_row_.size() + rows.size() > dns_leased_instances_max) {
      context_.log.refused("limit:dns_leases")
          .warn("agent.dns: Too many leases, so a removal can take dns_ttl; add directories");
      return reply.finish();
    }
    const auto lease =
        leases_.insert(leases_.end(), {&reply, context_.host.now() + dns_lease_time, {}});
    for (const RowSet::Row row : rows) lease->entries.push_back(by_row_.emplace(row, &reply));
    expiry_.at(lease->expires);
    // The agent can also end the lease, by closing the call.
    reply.state.reset(&*lease, [this, lease](Lease*) {
      for (const Index::iterator entry : lease->entries) by_row_.erase(entry);
      leases_.erase(lease);
    });
  }

 private:
  using Index = std::multimap<RowSet::Row, fleet::Reply*>;
  struct Lease {
    fleet::Reply* reply;
    Instant expires;
    std::vector<Index::iterator> entries;
  };
  static void end(fleet::Reply& reply, std::string_view error) {
    reply.finish(error);
    reply.state.reset();
  }
  void revoke(RowSet::Row row) {
    while (by_row_.contains(row)) end(*by_row_.find(row)->second, "changed");
  }
  void expire() {
    const Instant now = context_.host.now();
    while (!leases_.empty() && leases_.front().expires <= now) end(*leases_.front().reply, "");
    if (!leases_.empty()) expiry_.at(leases_.front().expires);
  }

  Context& context_;
  std::list<Lease> leases_;  // oldest first
  Index by_row_;
  member::Timer expiry_{context_, [this] { expire(); }};
  CallbackHandle changes_;
};

}  // namespace

bool DnsForwarder::needs_directory(const DnsQuestion& question, const Message& local) const {
  if (question.outcome != DnsOutcome::fine || outcome_of(local) == DnsOutcome::refused)
    return false;
  const std::string name = to_lower(question.name);
  if (const std::string suffix = ".service." + config_.dns_domain; name.ends_with(suffix)) {
    const std::string service = service_in_question(name.substr(0, name.size() - suffix.size()));
    return !directories_.stores_service(service.substr(service.rfind('.') + 1));
  }
  if (name.ends_with(".node." + config_.dns_domain)) return !has_records(local);
  return name.ends_with(".arpa") && outcome_of(local) != DnsOutcome::fine;
}

void DnsForwarder::answer(DnsAnswers& local, Bytes packet, const DnsAnswers::Requester& requester,
                          DnsServer::Done done) {
  Message fallback = local.answer(packet, requester);
  const auto question = read_dns_question(packet);
  if (!question || requester.refer_to_stream || !needs_directory(*question, fallback))
    return done(std::move(fallback));
  fallback = server_failure(*question);
  const DnsLookup lookup{std::string(as_text(packet)), config_.node_name,
                         std::string(as_text(requester.address.bytes())),
                         static_cast<std::uint16_t>(requester.bytes_max), requester.stream};
  const std::string key = cache_key(*question, lookup);
  Context& context = directories_.channels().context();
  if (const auto found = by_key_.find(key); found != by_key_.end()) {
    Message cached = addressed_to(packet, *question, found->second->answer);
    if (context.host.now() < found->second->expires) return done(std::move(cached));
    if (const auto udp_max = question->answer_bytes_max)
      mark_stale(cached, requester.stream ? requester.bytes_max
                                          : std::min<std::size_t>(requester.bytes_max, *udp_max));
    if (has_records(cached)) fallback = std::move(cached);
  }
  if (lookups_.size() >= lookups_max) {
    context.log.refused("limit:dns_lookups").warn("agent.dns: Too many lookups in progress");
    return done(std::move(fallback));
  }
  forward(key, lookup, std::move(fallback), std::move(done));
}

// The call moves from lookups_ to the cache when it is answered.
void DnsForwarder::forward(const std::string& key, const DnsLookup& lookup, Message fallback,
                           DnsServer::Done done) {
  const auto waiting = std::make_shared<DnsServer::Done>(std::move(done));
  const auto entry = lookups_.emplace(lookups_.end());
  const auto add = [this, key, entry, waiting, bytes_max = lookup.bytes_max](Bytes response) {
    // A directory with another dns_domain refuses the question.
    if (!*waiting || response.size() < answer_header_bytes || response.size() > bytes_max ||
        outcome_of(response) == DnsOutcome::refused)
      return;
    Message answer(response.begin(), response.end());
    store(key, answer, std::move(*entry));
    lookups_.erase(entry);
    std::exchange(*waiting, {})(std::move(answer));
  };
  const auto end = [this, key, entry, waiting,
                    fallback = std::move(fallback)](std::string_view error) {
    if (!*waiting) {
      Cached& cached = *by_key_.at(key);
      if (!error.empty()) cached.expires = Instant::min();
      return cached.lease.reset();
    }
    auto& log = directories_.channels().context().log;
    if (!error.empty())
      log.refused("limit:dns_lookup_time")
          .warn("agent.dns: No directory has answered: reason={}; {}, or use -subscribe", error,
                Directories::remedy(error));
    lookups_.erase(entry);
    (*waiting)(fallback);
  };
  *entry = directories_.call({.kind = fleet::ChannelKind::dns_lookup,
                              .request = encode_fields(lookup),
                              .failover = true,
                              .hedge_bytes = 1,
                              .response_timeout = Directories::accept_timeout,
                              .on_response = add,
                              .on_end = end});
}

void DnsForwarder::store(const std::string& key, Message answer,
                         std::unique_ptr<fleet::Call> lease) {
  if (const auto earlier = by_key_.find(key); earlier != by_key_.end()) evict(earlier->second);
  const Instant expires = directories_.channels().context().host.now() + config_.dns_ttl;
  const auto entry =
      cache_.insert(cache_.end(), {key, std::move(answer), expires, std::move(lease)});
  by_key_[entry->key] = entry;
  cache_bytes_ += entry->bytes();
  while (cache_bytes_ > cache_bytes_max) evict(cache_.begin());
  // Open calls cost timers here, and leases that other agents need.
  if (cache_.size() > lookups_max && std::exchange(std::prev(entry, lookups_max)->lease, nullptr))
    directories_.channels()
        .context()
        .log.refused("limit:dns_leases")
        .warn("agent.dns: Too many leases, so a removal can take dns_ttl; use -subscribe");
}

void DnsForwarder::evict(std::list<Cached>::iterator entry) {
  cache_bytes_ -= entry->bytes();
  by_key_.erase(entry->key);
  cache_.erase(entry);
}

fleet::CallServer::Options dns_lookups(Context& context, DnsAnswers& answers,
                                       MembersMirror& members, const fleet::View& view) {
  const auto leases = std::make_shared<DnsLeases>(context, members);
  const auto serve = [&answers, &view, leases](Bytes message,
                                               const std::shared_ptr<fleet::Reply>& reply) {
    const auto lookup = read_message<DnsLookup>(message);
    if (!lookup || lookup->bytes_max < 512 || lookup->client_address.size() > 16)
      return reply->finish("invalid request");
    std::vector<RowSet::Row> listed;
    const std::vector<std::byte> answer = answers.answer(
        as_bytes(lookup->question), {.address = IpAddress(as_bytes(lookup->client_address)),
                                     .bytes_max = lookup->bytes_max,
                                     .stream = lookup->stream,
                                     .agent = lookup->agent,
                                     .listed = &listed});
    if (view.partial() && answer.size() >= answer_header_bytes &&
        outcome_of(answer) == DnsOutcome::no_such_name)
      return reply->finish("the directory lacks most members");
    reply->send(as_text(answer));
    leases->grant(*reply, listed);
  };
  return {
      .kind = fleet::ChannelKind::dns_lookup, .calls_max = 4096 + dns_leases_max, .handler = serve};
}

}  // namespace starling::agent
