"""A distributed work queue (task queue) with at-least-once delivery: see ``node.jobs``. A job can run more than once,
so it should be idempotent.

Each job goes to one worker of the group. If this worker vanishes or fails, another one gets the job. There is no
broker: the node that has put a job, its *issuer*, keeps it until it is done, in a file if the node has a store, and
otherwise in memory. A job is either a call of a function (``FunctionJobs``), or a value in a named queue (``Jobs``).
"""

from zyre.jobs.call_ticket import CallTicket
from zyre.jobs.function_jobs import FunctionJobs, JobOptions
from zyre.jobs.job import Job
from zyre.jobs.jobs import Jobs
from zyre.jobs.mapping import MappedResults
from zyre.jobs.ticket import Ticket
from zyre.jobs.values import JobCancelled, JobFailed, JobInfo, JobTimeout, Result

__all__ = [
    "CallTicket",
    "FunctionJobs",
    "Job",
    "JobCancelled",
    "JobFailed",
    "JobInfo",
    "JobOptions",
    "JobTimeout",
    "Jobs",
    "MappedResults",
    "Result",
    "Ticket",
]
