#include "node/fleet/name_conflicts.h"

#include "node/member/base/address_text.h"

namespace starling::fleet {

NameConflicts::NameConflicts(Topology& topology, Channels& channels)
    : topology_(topology),
      channels_(channels),
      conflicts_(channels, options_for(ChannelKind::name_conflict)),
      ages_(channels, options_for(ChannelKind::name_age)) {}

CallServer::Options NameConflicts::options_for(ChannelKind kind) {
  const auto serve = [this, kind](Bytes message, const std::shared_ptr<Reply>& reply) {
    const auto conflict = read_message<NameConflict>(message);
    const bool is_local = conflict && (conflict->name == topology_.cell().name() ||
                                       channels_.context().host.hosts(conflict->name));
    if (!is_local || conflict->rival_cell == topology_.options().cell)
      return reply->finish("no conflict");
    if (kind == ChannelKind::name_conflict) return ask_rival(*conflict, *reply);
    reply->send(encode_fields(age().count()));
    reply->finish();
  };
  return {.kind = kind, .calls_max = 64, .handler = serve};
}

// The rival's call needs a response first.
void NameConflicts::quit(const std::string& name) {
  const auto lose = [this, name] {
    if (name != topology_.cell().name()) quitting_.erase(name);  // it may be hosted again
    channels_.context().host.on_name_lost(name);
  };
  quitting_.try_emplace(name, channels_.context(), lose)
      .first->second.after(std::chrono::seconds(1));
}

void NameConflicts::ask_rival(const NameConflict& conflict, Reply& reply) {
  const auto decide = [this, conflict, &reply](Bytes response) {
    const bool yields = age().count() < read_message<std::int64_t>(response).value_or(0);
    if (yields) reply.send({});
    if (quitting_.contains(conflict.name)) return;
    const bool quits = yields && age() < newcomer_time && topology_.cell().conflicts().enabled();
    if (quits) quit(conflict.name);
    channels_.context()
        .log.refused("name conflict")
        .err(
            "fleet: Node name conflicts with a member of another cell: name={} cell={} address={}; "
            "{}rename {} member, which is newer",
            conflict.name, conflict.rival_cell, member::format_endpoint(conflict.rival),
            quits ? "quitting; " : "", yields ? "this" : "that");
  };
  const FleetOptions& own = topology_.options();
  reply.state = std::make_shared<Call>(
      channels_,
      Call::Options{.kind = ChannelKind::name_age,
                    .servers = {conflict.rival},
                    .request = encode_fields(NameConflict{conflict.name, own.cell, own.advertise}),
                    .response_bytes_max = 16,
                    .on_response = decide,
                    .on_end = [&reply](std::string_view error) { reply.finish(error); }});
}

}  // namespace starling::fleet
