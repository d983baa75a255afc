module fencepost/protocol

go 1.22
