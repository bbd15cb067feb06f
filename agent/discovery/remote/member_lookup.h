// Member lists for RPC clients, served by a directory. The directory filters and encodes the list,
// and the client's agent passes it on without storing it. Control thread only.
#pragma once

#include "agent/api/backend.h"
#include "agent/discovery/remote/directories.h"

namespace starling::agent {

// See Backend::remote_members(). Returns null if a subscription covers one of the tag filters.
std::unique_ptr<ChunkSource> look_up_members(Directories& directories,
                                             const MembersFilteredRequest& request);

// Returns the directory's server. The arguments must outlive it.
fleet::CallServer::Options member_lookups(Context& context, Backend& backend);

}  // namespace starling::agent
